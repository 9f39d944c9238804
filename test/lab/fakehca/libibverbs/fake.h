// A stand-in for libibverbs.so.1 with eight devices, whose queue pairs are all in one process.
//
// It reproduces what real drivers do and Soft-RoCE does not. The mechanisms are those of mlx5 unless a setting names
// another driver. All latencies are settings.
//
//   device.c    devices, their settings, and control calls as firmware commands that are slow, hang or fail
//   memory.c    registrations and windows, whose keys are recycled
//   queue.c     queue pairs and completion queues, with short reads delivered inside the completion
//   transfer.c  the thread that moves packets, and the stale data that a hung device delivers when it wakes up
//
// Like rdma-core, it tells its release only by the name of its file. Settings switch on the bugs of that release.
//
// One mutex, fabric_lock, guards all state. A misuse of the API aborts the process.
#pragma once

#include <errno.h>
#include <infiniband/verbs.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
	DEVICES = 8,
	MAX_KEYS = 1 << 16,
	MAX_QPS = 1 << 10,
	MAX_DEPTH = 1 << 10,
	MAX_INLINE = 256,
	MAX_SCATTER = 64,
	RING_SLOTS = 64, // of 64 bytes. Real rings have thousands, and so wrap less often
};

// The control calls, and the command of flush_commands. Each has the settings NAME.delay_us and NAME.errno, and the counter NAME.calls.
#define CALLS(X) \
	X(open_device) X(close_device) X(query_device) X(query_port) X(alloc_pd) X(dealloc_pd) X(reg_mr) X(dereg_mr) \
	X(alloc_mw) X(dealloc_mw) X(create_cq) X(destroy_cq) X(create_qp) X(modify_qp) X(destroy_qp) X(flush)

// The other settings and counters of a device, which tests reach by name through fake_set and fake_get.
#define VALUES(X) \
	X(firmware_hung)   /* control calls wait */ \
	X(firmware_errno)  /* all commands fail with it, and change nothing */ \
	X(internal_error)  /* commands that stop or destroy something return 0 and change nothing (mlx5_internal_err_ret_value) */ \
	X(hides_errors)    /* ibv_dereg_mr and ibv_dealloc_mw return 0 if their command fails (hns_roce_mr_free, mlx4_ib_dealloc_mw) */ \
	X(flush_commands)  /* posting to a failed queue pair, and polling its error, run a command that blocks posts (hns, irdma) */ \
	X(keeps_writing)   /* a defect that no driver is known to have: a stopped queue pair flushes its requests, but accepts writes */ \
	X(keeps_windows)   /* another such defect: a window stays open after it is freed */ \
	X(nic_hung)        /* no packet is processed, and the data that was on its way to memory lands afterwards */ \
	X(unplugged)       /* packets are lost */ \
	X(cut_off_from)    /* bit N: packets to and from device N are lost */ \
	X(longest_send)    /* if set, longer sends to the device are lost, as behind a switch with a small MTU */ \
	X(removed)         /* a fatal event is raised, requests never complete, and calls that destroy nothing fail with EIO */ \
	X(jitter_us)       /* the most that a control call takes in addition, at random */ \
	X(packet_us)       /* the time that a packet of an RDMA write or read takes */ \
	X(ingress_us)      /* the time that a packet of an RDMA write takes at this device, whose senders wait for each other */ \
	X(serial_us)       /* the time that each command takes in addition, while no other one runs */ \
	X(process_stopped) /* posts and polls wait, as if their process were stopped */ \
	X(max_mr_size)     /* ibv_reg_mr refuses more */ \
	X(max_inline)      /* ibv_create_qp refuses more */ \
	X(scatter_bytes)   /* the longest read that is delivered inside its completion */ \
	X(bind_errno)      /* posting a bind fails with it */ \
	X(window_tags)     /* after how many windows a recycled index repeats its key */ \
	X(bind_overruns)   /* mlx5's bug efad77085: a bind that begins at the send ring's last slot but one writes past it, which aborts */ \
	X(garbles_scatter) /* mlx5's 45184d2c8: a short read is copied from the wrong place of a completion of 128 bytes */ \
	X(garbles_inline)  /* bnxt_re's 9558f227b and 61e41d061: inline data arrives damaged */ \
	X(sends_overrun)   /* bnxt_re's 65197a494: a request in the second half of the send ring overwrites the receives, which aborts */ \
	X(events_race)     /* bnxt_re's 3d65bd672: taking a queue pair's event changes lists without a lock, so a poll meanwhile aborts */ \
	X(reads_past_attr) /* bnxt_re's 0cbb657e1: ibv_create_qp reads extended attributes, and aborts if it finds another object there */ \
	X(inline_sends)    /* counter: requests with inline data */ \
	X(written_bytes)   /* counter: RDMA writes that landed in this device's memory */ \
	X(read_bytes)      /* counter: RDMA reads that landed in this device's registrations of application memory */ \
	X(stale_bytes)     /* counter: data that is waiting for nic_hung to end */ \
	X(registered_bytes) /* counter: all registrations so far */ \
	X(objects)         /* counter: live contexts, registrations, windows and queue pairs */

#define CALL_ENUM(name) CALL_##name,
enum call { CALLS(CALL_ENUM) CALL_COUNT };

// A key is an entry of the device's translation table: a registration, or a window onto one.
struct key {
	uint32_t value; // the index, above a tag of 8 bits
	bool live;
	bool stuck;    // a command to free it has failed
	bool orphaned; // and its context has been closed
	struct ibv_pd *pd;
	uint64_t address, length; // as the device sees them
	unsigned access;
	char *memory; // NULL for a window
	uint32_t base; // of a bound window: its registration's key
	uint32_t qp;   // of a bound window: the only queue pair that may use it
};

struct free_keys {
	uint32_t index[MAX_KEYS];
	int count;
};

struct device {
	struct ibv_device ibv;
	int number;
#define VALUE_FIELD(name) long name;
	VALUES(VALUE_FIELD)
	struct {
		long delay_us, error, count;
	} calls[CALL_COUNT];
	struct context *contexts;
	long ingress_free_at, firmware_free_at;

	struct key keys[MAX_KEYS];
	uint32_t keys_used, windows_allocated;
	struct free_keys free_mrs, free_mws;
};

struct context {
	struct ibv_context ibv;
	struct device *device;
	int event_fd; // the write end of ibv.async_fd
	bool taking_event; // see events_race
	struct context *next;
};

// A request is a posted send, write, read or bind.
struct request {
	struct ibv_send_wr wr;
	struct ibv_sge sge;
	char data[MAX_INLINE];   // inline data, or the result of a short read
	uint32_t window, base;   // of a bind: the keys when it was posted
	uint32_t done;           // bytes
	long unanswered_since;
	bool stalled;            // its data has been handed to a hung device
};

// Stale is data that a hung device has accepted, and writes to memory when it wakes up unless its queue pair has been stopped.
struct stale {
	struct stale *next;
	uint32_t key, length;
	uint64_t address;
	unsigned access;
	char data[];
};

struct qp {
	struct ibv_qp ibv;
	struct device *device;
	uint32_t peer;
	unsigned depth;
	struct request sends[MAX_DEPTH];
	unsigned send_head, send_tail;
	unsigned slot; // of the send ring, at which the next request begins
	bool signals_all;
	struct {
		uint64_t id;
		struct ibv_sge sge;
	} receives[MAX_DEPTH];
	unsigned receive_head, receive_tail;
	long next_packet_at;
	struct stale *stale;
	int flushing;  // commands in progress that block posts
	bool orphaned; // ibv_destroy_qp has returned 0 although its commands failed, so the device still runs it
};

extern pthread_mutex_t fabric_lock;
extern pthread_cond_t work_posted;
extern struct qp *qps[MAX_QPS];

static inline void lock(void) { pthread_mutex_lock(&fabric_lock); }
static inline void unlock(void) { pthread_mutex_unlock(&fabric_lock); }
static inline struct device *device_of(struct ibv_context *c) { return ((struct context *)c)->device; }

// fail returns NULL with errno set.
static inline void *fail(int error)
{
	errno = error;
	return NULL;
}

// device.c
long now_us(void);
void require(bool condition, const char *misuse);
int firmware(struct device *d, enum call call);
bool skipped(struct device *d);
void raise_event(struct ibv_context *c, enum ibv_event_type type, struct ibv_qp *qp);

// memory.c
struct ibv_mw *alloc_mw(struct ibv_pd *pd, enum ibv_mw_type type);
int dealloc_mw(struct ibv_mw *mw);
enum ibv_wc_status bind_window(struct qp *qp, struct request *r);
void free_keys_of(struct ibv_context *c, bool failed);
bool has_bound_window(struct qp *qp);
char *translate(struct qp *qp, uint32_t key, uint64_t address, uint64_t length, unsigned access);

// queue.c
int post_send(struct ibv_qp *qp, struct ibv_send_wr *wr, struct ibv_send_wr **bad);
int post_recv(struct ibv_qp *qp, struct ibv_recv_wr *wr, struct ibv_recv_wr **bad);
int poll_cq(struct ibv_cq *cq, int most, struct ibv_wc *wc);
int req_notify_cq(struct ibv_cq *cq, int solicited_only);
void complete_send(struct qp *qp, enum ibv_wc_status status);
void complete_receive(struct qp *qp, enum ibv_wc_status status, uint32_t length);
void enter_error_state(struct qp *qp);
bool scatters_to_completion(struct qp *qp, struct request *r);

// transfer.c
void *transfer_packets(void *unused);
void stall_reads(struct device *d);
void land_stale_data(struct qp *qp);
