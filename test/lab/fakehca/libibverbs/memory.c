// Protection domains, registrations and memory windows.
//
// As on mlx5, the key that was deregistered last is handed out next, unchanged. A window reuses an index with the next tag.
// As on Linux before 6.5, a shared mapping of a file can be registered for writing.
#include "fake.h"

#include <linux/futex.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#undef ibv_reg_mr

enum { PAGE = 4096, TAG_BITS = 8, MR_TAG = 0x5a };

static struct key *entry(struct device *d, uint32_t key) { return &d->keys[(key >> TAG_BITS) % MAX_KEYS]; }

static struct key *allocate_key(struct device *d, struct free_keys *recycled, struct ibv_pd *pd, uint8_t tag)
{
	uint32_t index = recycled->count ? recycled->index[--recycled->count] : ++d->keys_used;
	require(index < MAX_KEYS, "too many keys");
	d->keys[index] = (struct key){.value = index << TAG_BITS | tag, .live = true, .pd = pd};
	d->objects++;
	return &d->keys[index];
}

static void free_key(struct device *d, struct free_keys *recycled, uint32_t key)
{
	require(entry(d, key)->live, "a key is freed twice");
	entry(d, key)->live = false;
	recycled->index[recycled->count++] = key >> TAG_BITS;
	d->objects--;
}

// free_keys_of frees what a process has left behind, as the kernel does when a device is closed. If its commands fail, the keys stay valid.
void free_keys_of(struct ibv_context *c, bool failed)
{
	struct device *d = device_of(c);
	for (uint32_t i = 1; i <= d->keys_used; i++) {
		struct key *k = &d->keys[i];
		if (!k->live || k->orphaned || k->pd->context != c)
			continue;
		if (failed) {
			k->orphaned = k->stuck = true;
			d->objects--;
		} else {
			free_key(d, k->memory ? &d->free_mrs : &d->free_mws, k->value);
		}
	}
}

// destroy_key runs the command that frees a key, and returns what the driver reports.
static int destroy_key(struct device *d, enum call call, struct free_keys *recycled, uint32_t key)
{
	int error = firmware(d, call);
	bool stuck = error || skipped(d) || (call == CALL_dealloc_mw && d->keeps_windows);
	lock();
	if (stuck)
		entry(d, key)->stuck = true;
	else
		free_key(d, recycled, key);
	if (d->hides_errors)
		error = 0;
	unlock();
	return error;
}

struct ibv_pd *ibv_alloc_pd(struct ibv_context *c)
{
	int error = firmware(device_of(c), CALL_alloc_pd);
	if (error)
		return fail(error);
	struct ibv_pd *pd = calloc(1, sizeof *pd);
	pd->context = c;
	return pd;
}

// The memory is never freed, so that no later domain has the same address.
int ibv_dealloc_pd(struct ibv_pd *pd) { return firmware(device_of(pd->context), CALL_dealloc_pd); }

// writable has the kernel add zero to the first word of a page, atomically. MADV_POPULATE_WRITE would do, but qemu-user ignores it.
static bool writable(void *page)
{
	uint32_t no_waiters = 0;
	int add_zero = FUTEX_OP(FUTEX_OP_ADD, 0, FUTEX_OP_CMP_EQ, 0);
	return syscall(SYS_futex, &no_waiters, FUTEX_WAKE_OP_PRIVATE, 0, 0L, page, add_zero) >= 0;
}

// unshare_pages copies the pages of private file mappings into anonymous memory, as Linux does when it pins them, even for reading.
static void unshare_pages(uintptr_t start, uintptr_t end)
{
	FILE *maps = fopen("/proc/self/maps", "r");
	require(maps, "cannot read the mappings");
	unsigned long from, to, inode;
	char rights[5];
	while (fscanf(maps, "%lx-%lx %4s %*s %*s %lu%*[^\n]", &from, &to, rights, &inode) == 4 && from < end) {
		if (to <= start || rights[3] != 'p' || !inode)
			continue;
		from = from > start ? from : start - start % PAGE;
		to = to < end ? to : end;
		if (rights[1] != 'w')
			mprotect((void *)from, to - from, PROT_READ | PROT_WRITE);
		for (uintptr_t page = from; page < to; page += PAGE)
			writable((void *)page);
		if (rights[1] != 'w')
			mprotect((void *)from, to - from, PROT_READ);
	}
	fclose(maps);
}

struct ibv_mr *ibv_reg_mr_iova2(struct ibv_pd *pd, void *memory, size_t length, uint64_t iova, unsigned access)
{
	struct device *d = device_of(pd->context);
	uintptr_t start = (uintptr_t)memory;
	bool writes = access & IBV_ACCESS_LOCAL_WRITE;
	if (iova % PAGE != start % PAGE || (access & IBV_ACCESS_REMOTE_WRITE && !writes))
		return fail(EINVAL);
	if (length > (size_t)d->max_mr_size)
		return fail(EINVAL);
	// Only the first page is touched, so that tests can register more than the machine has.
	// Linux pins memory as writable if a window may be bound to it (ib_access_writable).
	if ((writes || access & IBV_ACCESS_MW_BIND) && !writable((void *)(start - start % PAGE)))
		return fail(EFAULT);
	int error = firmware(d, CALL_reg_mr);
	if (error)
		return fail(error);
	unshare_pages(start, start + length);

	struct ibv_mr *mr = malloc(sizeof *mr);
	lock();
	struct key *k = allocate_key(d, &d->free_mrs, pd, MR_TAG);
	k->address = iova;
	k->length = length;
	k->access = access;
	k->memory = memory;
	*mr = (struct ibv_mr){.context = pd->context, .pd = pd, .addr = memory, .length = length, .lkey = k->value, .rkey = k->value};
	d->registered_bytes += length;
	unlock();
	return mr;
}

struct ibv_mr *ibv_reg_mr(struct ibv_pd *pd, void *memory, size_t length, int access)
{
	return ibv_reg_mr_iova2(pd, memory, length, (uintptr_t)memory, access);
}

int ibv_dereg_mr(struct ibv_mr *mr)
{
	struct device *d = device_of(mr->context);
	int error = destroy_key(d, CALL_dereg_mr, &d->free_mrs, mr->lkey);
	if (!error)
		free(mr);
	return error;
}

struct ibv_mw *alloc_mw(struct ibv_pd *pd, enum ibv_mw_type type)
{
	struct device *d = device_of(pd->context);
	int error = firmware(d, CALL_alloc_mw);
	if (error)
		return fail(error);
	struct ibv_mw *mw = malloc(sizeof *mw);
	lock();
	struct key *k = allocate_key(d, &d->free_mws, pd, d->windows_allocated++ % d->window_tags);
	*mw = (struct ibv_mw){.context = pd->context, .pd = pd, .rkey = k->value, .type = type};
	unlock();
	return mw;
}

// The memory is never freed, so that a bind of a freed window fails instead of crashing.
int dealloc_mw(struct ibv_mw *mw)
{
	struct device *d = device_of(mw->context);
	return destroy_key(d, CALL_dealloc_mw, &d->free_mws, mw->rkey);
}

enum ibv_wc_status bind_window(struct qp *qp, struct request *r)
{
	struct ibv_mw_bind_info *info = &r->wr.bind_mw.bind_info;
	struct key *k = entry(qp->device, r->window);
	unsigned needed = IBV_ACCESS_MW_BIND | (info->mw_access_flags & IBV_ACCESS_REMOTE_WRITE ? IBV_ACCESS_LOCAL_WRITE : 0);
	if (!k->live || k->value != r->window || k->qp || !translate(qp, r->base, info->addr, info->length, needed))
		return IBV_WC_MW_BIND_ERR;
	k->value = r->wr.bind_mw.rkey;
	k->address = info->addr;
	k->length = info->length;
	k->access = info->mw_access_flags;
	k->base = r->base;
	k->qp = qp->ibv.qp_num;
	return IBV_WC_SUCCESS;
}

bool has_bound_window(struct qp *qp)
{
	for (uint32_t i = 1; i <= qp->device->keys_used; i++)
		if (qp->device->keys[i].live && !qp->device->keys[i].stuck && qp->device->keys[i].qp == qp->ibv.qp_num)
			return true;
	return false;
}

// translate returns the memory that a key and an address name on a queue pair, or NULL if the access is not allowed.
char *translate(struct qp *qp, uint32_t key, uint64_t address, uint64_t length, unsigned access)
{
	struct key *k = entry(qp->device, key);
	uint64_t offset = address - k->address;
	if (!k->live || k->value != key || k->pd != qp->ibv.pd || (k->access & access) != access)
		return NULL;
	if (offset > k->length || length > k->length - offset)
		return NULL;
	if (k->memory)
		return k->memory + offset;
	return k->qp == qp->ibv.qp_num ? translate(qp, k->base, address, length, 0) : NULL;
}
