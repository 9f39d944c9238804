// Package fakehca tests verbs rails on a stand-in for libibverbs. Unlike Soft-RoCE, its devices recycle keys and have firmware that can
// be slow, hang or fail. The stand-in is described in libibverbs/fake.h.
//
// The tests have the build tag fakehca, because they need a C compiler and namespaces. Start them with test/lab/fakehca/run.
package fakehca
