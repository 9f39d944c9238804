// Queue pairs and completion queues.
#include "fake.h"

#include <sys/eventfd.h>

struct completion {
	struct ibv_wc wc;
	// mlx5 returns a short read inside its completion. Polling copies it to the request's address as if that were a virtual one.
	void *scatter_to;
	struct qp *qp;
	char data[MAX_SCATTER];
};

struct cq {
	struct ibv_cq ibv;
	bool armed;
	unsigned head, tail;
	struct completion ring[2 * MAX_DEPTH];
};

struct channel {
	struct ibv_comp_channel ibv;
	struct cq *cq;
};

struct qp *qps[MAX_QPS];

struct ibv_comp_channel *ibv_create_comp_channel(struct ibv_context *c)
{
	struct channel *channel = calloc(1, sizeof *channel);
	channel->ibv.fd = eventfd(0, EFD_SEMAPHORE | EFD_CLOEXEC);
	return &channel->ibv;
}

int ibv_destroy_comp_channel(struct ibv_comp_channel *channel)
{
	close(channel->fd);
	free(channel);
	return 0;
}

int ibv_get_cq_event(struct ibv_comp_channel *channel, struct ibv_cq **cq, void **cq_context)
{
	eventfd_t one;
	*cq = &((struct channel *)channel)->cq->ibv;
	return eventfd_read(channel->fd, &one);
}

void ibv_ack_cq_events(struct ibv_cq *cq, unsigned count) {}

struct ibv_cq *ibv_create_cq(struct ibv_context *c, int size, void *cq_context, struct ibv_comp_channel *channel, int vector)
{
	int error = size > 2 * MAX_DEPTH ? EINVAL : firmware(device_of(c), CALL_create_cq);
	if (error)
		return fail(error);
	struct cq *cq = calloc(1, sizeof *cq);
	cq->ibv = (struct ibv_cq){.context = c, .channel = channel, .cqe = size};
	((struct channel *)channel)->cq = cq;
	return &cq->ibv;
}

int ibv_destroy_cq(struct ibv_cq *cq)
{
	int error = firmware(device_of(cq->context), CALL_destroy_cq);
	if (!error)
		free(cq);
	return error;
}

int req_notify_cq(struct ibv_cq *cq, int solicited_only)
{
	lock();
	((struct cq *)cq)->armed = true;
	unlock();
	return 0;
}

// flush_by_command is the modification that hns and irdma make inside a post or poll. It is called with the lock held.
static void flush_by_command(struct qp *qp)
{
	qp->flushing++;
	unlock();
	firmware(qp->device, CALL_flush);
	lock();
	qp->flushing--;
}

// lock_for_post takes the lock once no command blocks posts. hns holds the spinlocks of both work queues during such a command.
static void lock_for_post(struct qp *qp)
{
	lock();
	while (qp->flushing || qp->device->process_stopped) {
		unlock();
		usleep(1000);
		lock();
	}
}

// flush_posted completes a request that was posted to a queue pair in the error state.
static void flush_posted(struct qp *qp)
{
	if (qp->ibv.state != IBV_QPS_ERR)
		return;
	enter_error_state(qp);
	if (qp->device->flush_commands)
		flush_by_command(qp);
}

int poll_cq(struct ibv_cq *queue, int most, struct ibv_wc *wc)
{
	struct cq *cq = (struct cq *)queue;
	int count = 0;
	lock();
	while (device_of(queue->context)->process_stopped) {
		unlock();
		usleep(1000);
		lock();
	}
	require(!((struct context *)queue->context)->taking_event, "a poll races with an asynchronous event");
	while (count < most && cq->head != cq->tail) {
		struct completion *c = &cq->ring[cq->head++ % (2 * MAX_DEPTH)];
		if (c->scatter_to)
			memcpy(c->scatter_to, c->data, c->wc.byte_len);
		wc[count++] = c->wc;
		if (c->wc.status != IBV_WC_SUCCESS && c->wc.status != IBV_WC_WR_FLUSH_ERR && c->qp->device->flush_commands)
			flush_by_command(c->qp);
	}
	unlock();
	return count;
}

static void complete(struct qp *qp, struct completion c)
{
	struct cq *cq = (struct cq *)qp->ibv.send_cq;
	if (qp->device->removed || qp->orphaned)
		return;
	c.qp = qp;
	require(cq->tail - cq->head < (unsigned)cq->ibv.cqe, "completion queue overrun");
	cq->ring[cq->tail++ % (2 * MAX_DEPTH)] = c;
	if (cq->armed)
		eventfd_write(cq->ibv.channel->fd, 1);
	cq->armed = false;
}

bool scatters_to_completion(struct qp *qp, struct request *r)
{
	return r->wr.opcode == IBV_WR_RDMA_READ && r->sge.length <= qp->device->scatter_bytes;
}

// complete_send completes the oldest request.
void complete_send(struct qp *qp, enum ibv_wc_status status)
{
	struct request *r = &qp->sends[qp->send_head++ % MAX_DEPTH];
	struct completion c = {.wc = {.wr_id = r->wr.wr_id, .status = status, .byte_len = r->sge.length}};
	if (status == IBV_WC_SUCCESS && scatters_to_completion(qp, r)) {
		c.scatter_to = (void *)r->sge.addr;
		if (!(qp->device->garbles_scatter && qp->signals_all)) // only then does Linux let the NIC scatter
			memcpy(c.data, r->data, r->sge.length);
	}
	complete(qp, c);
}

// complete_receive completes the oldest receive.
void complete_receive(struct qp *qp, enum ibv_wc_status status, uint32_t length)
{
	uint64_t id = qp->receives[qp->receive_head++ % MAX_DEPTH].id;
	complete(qp, (struct completion){.wc = {.wr_id = id, .status = status, .byte_len = length}});
}

// enter_error_state stops a queue pair, which drops its stale data and flushes its requests.
void enter_error_state(struct qp *qp)
{
	qp->ibv.state = IBV_QPS_ERR;
	land_stale_data(qp);
	while (qp->send_head != qp->send_tail)
		complete_send(qp, IBV_WC_WR_FLUSH_ERR);
	while (qp->receive_head != qp->receive_tail)
		complete_receive(qp, IBV_WC_WR_FLUSH_ERR, 0);
}

struct ibv_qp *ibv_create_qp(struct ibv_pd *pd, struct ibv_qp_init_attr *attr)
{
	static uint32_t last_number;
	struct device *d = device_of(pd->context);
	if (attr->cap.max_inline_data > d->max_inline || attr->cap.max_send_wr > MAX_DEPTH)
		return fail(EINVAL);
	for (size_t i = sizeof *attr; d->reads_past_attr && i < sizeof(struct ibv_qp_init_attr_ex); i++)
		require(!((char *)attr)[i], "ibv_create_qp reads another object behind its attributes");
	int error = firmware(d, CALL_create_qp);
	if (error)
		return fail(error);

	struct qp *qp = calloc(1, sizeof *qp);
	qp->ibv = (struct ibv_qp){.context = pd->context, .pd = pd, .send_cq = attr->send_cq};
	qp->device = d;
	qp->depth = attr->cap.max_send_wr;
	qp->signals_all = attr->sq_sig_all;
	lock();
	attr->cap.max_inline_data = d->max_inline;
	for (int tries = 0; qps[++last_number % MAX_QPS]; tries++)
		require(tries < MAX_QPS, "too many queue pairs");
	qp->ibv.qp_num = last_number;
	qps[last_number % MAX_QPS] = qp;
	d->objects++;
	unlock();
	return &qp->ibv;
}

int ibv_modify_qp(struct ibv_qp *queue, struct ibv_qp_attr *attr, int mask)
{
	struct qp *qp = (struct qp *)queue;
	lock();
	bool blocks = qp->device->flush_commands && attr->qp_state == IBV_QPS_ERR;
	qp->flushing += blocks;
	unlock();
	int error = firmware(qp->device, CALL_modify_qp);
	lock();
	qp->flushing -= blocks;
	unlock();
	if (error || skipped(qp->device))
		return error;
	lock();
	if (mask & IBV_QP_DEST_QPN)
		qp->peer = attr->dest_qp_num;
	if (attr->qp_state == IBV_QPS_ERR)
		enter_error_state(qp);
	else if (queue->state == IBV_QPS_ERR)
		error = EINVAL;
	else
		queue->state = attr->qp_state;
	unlock();
	return error;
}

// It never fails: mlx5_ib_destroy_qp only logs the errors of its commands.
int ibv_destroy_qp(struct ibv_qp *queue)
{
	struct qp *qp = (struct qp *)queue;
	bool failed = firmware(qp->device, CALL_destroy_qp) || skipped(qp->device);
	lock();
	qp->device->objects--;
	if (failed) {
		qp->orphaned = true;
		queue->context = NULL;
		unlock();
		return 0;
	}
	require(!has_bound_window(qp), "a queue pair is destroyed before its windows, which Soft-RoCE does not survive");
	queue->state = IBV_QPS_ERR;
	land_stale_data(qp);
	qps[queue->qp_num % MAX_QPS] = NULL;
	unlock();
	free(qp);
	return 0;
}

// take_slots advances the send ring. A bind takes three slots, and inline data lies in the ring behind 20 bytes of headers.
static void take_slots(struct qp *qp, struct request *r)
{
	unsigned slots = 1;
	if (r->wr.opcode == IBV_WR_BIND_MW) {
		require(!qp->device->bind_overruns || qp->slot != RING_SLOTS - 2, "a bind has written past the send ring");
		slots = 3;
	} else if (r->wr.send_flags & IBV_SEND_INLINE) {
		qp->device->inline_sends++;
		slots = (20 + r->sge.length + 63) / 64;
	}
	require(!qp->device->sends_overrun || qp->slot < RING_SLOTS / 2, "a request has overwritten the receive queue");
	qp->slot = (qp->slot + slots) % RING_SLOTS;
}

int post_send(struct ibv_qp *queue, struct ibv_send_wr *wr, struct ibv_send_wr **bad)
{
	struct qp *qp = (struct qp *)queue;
	struct request r = {.wr = *wr};
	if (wr->opcode == IBV_WR_BIND_MW) {
		if (wr->bind_mw.bind_info.length > 1UL << 31) // mlx5's limit
			return EOPNOTSUPP;
		if (qp->device->bind_errno)
			return qp->device->bind_errno;
		r.window = wr->bind_mw.mw->rkey;
		r.base = wr->bind_mw.bind_info.mr->lkey;
	} else {
		r.sge = *wr->sg_list;
	}
	if (wr->send_flags & IBV_SEND_INLINE) {
		require(r.sge.length <= MAX_INLINE, "too much inline data");
		memcpy(r.data, (void *)r.sge.addr, r.sge.length);
		if (qp->device->garbles_inline && r.sge.length)
			r.data[r.sge.length - 1] ^= 0x40;
	}
	lock_for_post(qp);
	require(queue->state >= IBV_QPS_RTS, "a request is posted before the queue pair is connected");
	require(qp->send_tail - qp->send_head < qp->depth, "send queue overrun");
	require(qp->signals_all || wr->send_flags & IBV_SEND_SIGNALED, "a request asks for no completion");
	take_slots(qp, &r);
	qp->sends[qp->send_tail++ % MAX_DEPTH] = r;
	flush_posted(qp);
	pthread_cond_signal(&work_posted);
	unlock();
	return 0;
}

int post_recv(struct ibv_qp *queue, struct ibv_recv_wr *wr, struct ibv_recv_wr **bad)
{
	struct qp *qp = (struct qp *)queue;
	lock_for_post(qp);
	require(qp->receive_tail - qp->receive_head < qp->depth, "receive queue overrun");
	unsigned slot = qp->receive_tail++ % MAX_DEPTH;
	qp->receives[slot].id = wr->wr_id;
	qp->receives[slot].sge = *wr->sg_list;
	flush_posted(qp);
	unlock();
	return 0;
}
