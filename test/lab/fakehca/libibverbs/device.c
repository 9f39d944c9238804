// Devices, their settings and their firmware.
#include "fake.h"

#include <stdio.h>
#include <time.h>

#undef ibv_query_port

pthread_mutex_t fabric_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t settings_changed = PTHREAD_COND_INITIALIZER;
static struct device devices[DEVICES];

__attribute__((constructor)) static void start(void)
{
	for (int i = 0; i < DEVICES; i++) {
		sprintf(devices[i].ibv.name, "fake%d", i);
		devices[i].number = i;
		devices[i].max_mr_size = -1;
		devices[i].max_inline = 188;
		devices[i].scatter_bytes = 32;
		devices[i].window_tags = 256;
	}
	pthread_t thread;
	require(pthread_create(&thread, NULL, transfer_packets, NULL) == 0, "cannot start a thread");
}

long now_us(void)
{
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

void require(bool condition, const char *misuse)
{
	if (!condition) {
		fprintf(stderr, "fake libibverbs: %s\n", misuse);
		abort();
	}
}

static bool destroys(enum call call)
{
	return call == CALL_close_device || call == CALL_dealloc_pd || call == CALL_dereg_mr || call == CALL_dealloc_mw ||
	       call == CALL_destroy_cq || call == CALL_destroy_qp;
}

// firmware runs a control call's command, and returns 0 or an error number. A delay ends early if its setting is cleared.
int firmware(struct device *d, enum call call)
{
	lock();
	d->calls[call].count++;
	long start = now_us() + (d->jitter_us ? random() % d->jitter_us : 0);
	if (d->serial_us)
		start = d->firmware_free_at = (start > d->firmware_free_at ? start : d->firmware_free_at) + d->serial_us;
	for (;;) {
		long left = start + d->calls[call].delay_us - now_us();
		if (d->firmware_hung) {
			pthread_cond_wait(&settings_changed, &fabric_lock);
		} else if (left > 0) {
			unlock();
			usleep(left < 10000 ? left : 10000);
			lock();
		} else {
			break;
		}
	}
	int error = d->firmware_errno ? d->firmware_errno : d->calls[call].error;
	if ((d->removed || (d->internal_error && call != CALL_modify_qp)) && !destroys(call))
		error = EIO;
	unlock();
	return error;
}

// skipped reports whether the driver answers commands without asking the device.
bool skipped(struct device *d)
{
	lock();
	bool result = d->internal_error && !d->removed;
	unlock();
	return result;
}

void raise_event(struct ibv_context *c, enum ibv_event_type type, struct ibv_qp *qp)
{
	if (!c) // of an orphaned queue pair
		return;
	struct ibv_async_event event = {.element.qp = qp, .event_type = type};
	require(write(((struct context *)c)->event_fd, &event, sizeof event) == sizeof event, "cannot raise an event");
}

static long *find_value(struct device *d, const char *name)
{
#define FIND_VALUE(field) \
	if (!strcmp(name, #field)) return &d->field;
	VALUES(FIND_VALUE)
#define FIND_CALL(call) \
	if (!strcmp(name, #call ".delay_us")) return &d->calls[CALL_##call].delay_us; \
	if (!strcmp(name, #call ".errno")) return &d->calls[CALL_##call].error; \
	if (!strcmp(name, #call ".calls")) return &d->calls[CALL_##call].count;
	CALLS(FIND_CALL)
	require(false, name);
	return NULL;
}

long fake_get(int device, const char *name)
{
	lock();
	long value = *find_value(&devices[device], name);
	unlock();
	return value;
}

void fake_set(int device, const char *name, long value)
{
	struct device *d = &devices[device];
	lock();
	long *setting = find_value(d, name);
	*setting = value;
	if (setting == &d->nic_hung && value)
		stall_reads(d);
	for (int i = 0; i < MAX_QPS; i++) {
		if (!qps[i] || qps[i]->device != d)
			continue;
		if (setting == &d->nic_hung && !value)
			land_stale_data(qps[i]);
		if (setting == &d->removed && value)
			enter_error_state(qps[i]);
	}
	if (setting == &d->removed && value)
		for (struct context *c = d->contexts; c; c = c->next)
			raise_event(&c->ibv, IBV_EVENT_DEVICE_FATAL, NULL);
	pthread_cond_broadcast(&settings_changed);
	pthread_cond_signal(&work_posted);
	unlock();
}

struct ibv_device **ibv_get_device_list(int *count)
{
	struct ibv_device **list = calloc(DEVICES + 1, sizeof *list);
	for (int i = 0; i < DEVICES; i++)
		list[i] = &devices[i].ibv;
	*count = DEVICES;
	return list;
}

void ibv_free_device_list(struct ibv_device **list) { free(list); }

const char *ibv_get_device_name(struct ibv_device *device) { return device->name; }

struct ibv_context *ibv_open_device(struct ibv_device *device)
{
	struct device *d = (struct device *)device;
	int error = firmware(d, CALL_open_device), events[2];
	if (error)
		return fail(error);
	if (pipe(events))
		return NULL;
	struct context *c = calloc(1, sizeof *c);
	c->device = d;
	c->ibv.async_fd = events[0];
	c->event_fd = events[1];
	c->ibv.ops = (struct ibv_context_ops){.poll_cq = poll_cq, .req_notify_cq = req_notify_cq, .post_send = post_send,
					      .post_recv = post_recv, .alloc_mw = alloc_mw, .dealloc_mw = dealloc_mw};
	lock();
	c->next = d->contexts;
	d->contexts = c;
	d->objects++;
	unlock();
	return &c->ibv;
}

int ibv_close_device(struct ibv_context *context)
{
	struct context *c = (struct context *)context;
	bool failed = firmware(c->device, CALL_close_device) || skipped(c->device);
	lock();
	struct context **link = &c->device->contexts;
	while (*link != c)
		link = &(*link)->next;
	*link = c->next;
	c->device->objects--;
	free_keys_of(context, failed);
	for (int i = 0; i < MAX_QPS; i++) {
		if (qps[i] && qps[i]->ibv.context == context) { // the kernel destroys what the process could not
			qps[i] = NULL;
			c->device->objects--;
		}
	}
	unlock();
	close(context->async_fd);
	close(c->event_fd);
	free(c);
	return 0;
}

// Every device announces type 2B windows. So does bnxt_re, although its provider cannot allocate one.
int ibv_query_device(struct ibv_context *c, struct ibv_device_attr *attr)
{
	*attr = (struct ibv_device_attr){.device_cap_flags = IBV_DEVICE_MEM_WINDOW | IBV_DEVICE_MEM_WINDOW_TYPE_2B,
					 .max_mr_size = device_of(c)->max_mr_size, .max_qp_rd_atom = 16, .max_qp_init_rd_atom = 16};
	return firmware(device_of(c), CALL_query_device);
}

int ibv_query_port(struct ibv_context *c, uint8_t port, struct _compat_ibv_port_attr *attr)
{
	((struct ibv_port_attr *)attr)->active_mtu = IBV_MTU_4096;
	return firmware(device_of(c), CALL_query_port);
}

int ibv_get_async_event(struct ibv_context *c, struct ibv_async_event *event)
{
	if (read(c->async_fd, event, sizeof *event) != sizeof *event)
		return -1;
	lock();
	if (device_of(c)->events_race && event->element.qp) {
		((struct context *)c)->taking_event = true;
		unlock();
		usleep(5000);
		lock();
		((struct context *)c)->taking_event = false;
	}
	unlock();
	return 0;
}

void ibv_ack_async_event(struct ibv_async_event *event) {}
