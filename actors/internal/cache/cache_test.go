package cache

import (
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCacheIsBoundedAndKeepsWhatIsUsed(t *testing.T) {
	const limit = 100
	c := New[string, int](limit)
	c.Put("used", -1)
	for i := range 100 * limit {
		require.Equal(t, i, c.Put(strconv.Itoa(i), i))
		v, ok := c.Get("used")
		require.True(t, ok, "after %d", i)
		require.Equal(t, -1, v)
	}
	held := 0
	c.DeleteFunc(func(string) bool { held++; return false })
	require.LessOrEqual(t, held, 2*limit)
	require.Equal(t, -1, c.Put("used", 7), "the first value stays")
}

func TestDeleteFuncKeepsTheOtherKeys(t *testing.T) {
	c := New[int, int](64)
	for i := range 80 { // in both generations
		c.Put(i, i)
	}
	c.DeleteFunc(func(k int) bool { return k%2 == 0 })
	for i := range 80 {
		_, ok := c.Get(i)
		require.Equal(t, i%2 == 1, ok, i)
	}
}

func TestCacheUnderManyGoroutines(t *testing.T) {
	c := New[int, int](64)
	var all sync.WaitGroup
	for g := range 8 {
		all.Go(func() {
			for i := range 5000 {
				k := (i * (g + 1)) % 300
				if v, ok := c.Get(k); ok && v != k {
					t.Errorf("%d holds %d", k, v)
				}
				c.Put(k, k)
			}
		})
	}
	all.Wait()
}

func BenchmarkCacheHit(b *testing.B) {
	c := New[string, int](64)
	c.Put("a name of usual length", 1)
	b.ReportAllocs()
	for b.Loop() {
		if _, ok := c.Get("a name of usual length"); !ok {
			b.Fatal("lost")
		}
	}
}

func TestALargeCacheForgetsWhatIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New[int, int](100 * few)
		for i := range 10 * few {
			c.Put(i, i)
		}
		for range 8 {
			time.Sleep(maxAge / 2)
			_, ok := c.Get(7)
			require.True(t, ok)
		}
		held := 0
		c.DeleteFunc(func(int) bool { held++; return false })
		require.LessOrEqual(t, held, 2)
	})
}
