// The thread that carries out requests, one packet at a time. Keys are checked for every packet.
#include "fake.h"

enum {
	PACKET = 4096,
	BURST = 16, // packets of one queue pair in a row
	RETRY_LIMIT_US = 270000, // four tries at timeout 14
};

// The results of a step besides a completion's status.
enum { PROGRESS = -1, WAITING = -2 };

pthread_cond_t work_posted = PTHREAD_COND_INITIALIZER;

// peer_of returns the queue pair that receives a queue pair's packets, or NULL if they are lost.
static struct qp *peer_of(struct qp *qp)
{
	struct qp *peer = qps[qp->peer % MAX_QPS];
	if (!peer || peer->ibv.qp_num != qp->peer || peer->ibv.state < IBV_QPS_RTR)
		return NULL;
	bool writes = qp->sends[qp->send_head % MAX_DEPTH].wr.opcode == IBV_WR_RDMA_WRITE;
	if (peer->ibv.state == IBV_QPS_ERR && !(writes && peer->device->keeps_writing))
		return NULL;
	if (qp->device->cut_off_from >> peer->device->number & 1 || peer->device->cut_off_from >> qp->device->number & 1)
		return NULL;
	return qp->device->unplugged || peer->device->unplugged ? NULL : peer;
}

// local_memory returns the next bytes of a request in the memory of its own host, or NULL if its key does not allow that.
static char *local_memory(struct qp *qp, struct request *r, uint32_t length)
{
	if (r->wr.send_flags & IBV_SEND_INLINE || scatters_to_completion(qp, r))
		return r->data;
	unsigned access = r->wr.opcode == IBV_WR_RDMA_READ ? IBV_ACCESS_LOCAL_WRITE : 0;
	return translate(qp, r->sge.lkey, r->sge.addr + r->done, length, access);
}

static void keep_stale(struct qp *qp, const struct stale *header, const char *data)
{
	struct stale **last = &qp->stale;
	while (*last)
		last = &(*last)->next;
	*last = malloc(sizeof *header + header->length);
	**last = *header;
	memcpy((*last)->data, data, header->length);
	qp->device->stale_bytes += header->length;
}

// land_stale_data writes what a hung device has kept for a queue pair, or drops it if that has been stopped.
void land_stale_data(struct qp *qp)
{
	while (qp->stale) {
		struct stale *s = qp->stale;
		char *to = translate(qp, s->key, s->address, s->length, s->access);
		if (to && qp->ibv.state != IBV_QPS_ERR)
			memcpy(to, s->data, s->length);
		qp->device->stale_bytes -= s->length;
		qp->stale = s->next;
		free(s);
	}
}

// stall_writes hands the data of all posted writes to a hung peer, as if it had been in flight.
static void stall_writes(struct qp *qp, struct qp *peer)
{
	for (unsigned i = qp->send_head; i != qp->send_tail; i++) {
		struct request *r = &qp->sends[i % MAX_DEPTH];
		if (r->wr.opcode != IBV_WR_RDMA_WRITE || r->stalled)
			continue;
		r->stalled = true;
		struct stale s = {.key = r->wr.wr.rdma.rkey, .address = r->wr.wr.rdma.remote_addr + r->done,
				  .length = r->sge.length - r->done, .access = IBV_ACCESS_REMOTE_WRITE};
		char *from = local_memory(qp, r, s.length);
		if (from)
			keep_stale(peer, &s, from);
	}
}

// stall_reads hands the responses to all its posted reads to a device that has just hung.
void stall_reads(struct device *d)
{
	for (int n = 0; n < MAX_QPS; n++) {
		struct qp *qp = qps[n], *peer = qp && qp->device == d ? peer_of(qp) : NULL;
		if (!peer)
			continue;
		for (unsigned i = qp->send_head; i != qp->send_tail; i++) {
			struct request *r = &qp->sends[i % MAX_DEPTH];
			if (r->wr.opcode != IBV_WR_RDMA_READ)
				continue;
			struct stale s = {.key = r->sge.lkey, .address = r->sge.addr + r->done, .length = r->sge.length - r->done,
					  .access = IBV_ACCESS_LOCAL_WRITE};
			char *from = translate(peer, r->wr.wr.rdma.rkey, r->wr.wr.rdma.remote_addr + r->done, s.length, IBV_ACCESS_REMOTE_READ);
			if (from)
				keep_stale(qp, &s, from);
		}
	}
}

static int step_send(struct qp *qp, struct qp *peer, struct request *r)
{
	require(peer->receive_head != peer->receive_tail, "a send finds no receive");
	struct ibv_sge *buffer = &peer->receives[peer->receive_head % MAX_DEPTH].sge;
	char *from = local_memory(qp, r, r->sge.length);
	char *to = translate(peer, buffer->lkey, buffer->addr, r->sge.length, IBV_ACCESS_LOCAL_WRITE);
	if ((!from && qp->orphaned) || (!to && peer->orphaned))
		return IBV_WC_REM_OP_ERR;
	require(from && to && r->sge.length <= buffer->length, "a send or its receive names invalid memory");
	memcpy(to, from, r->sge.length);
	complete_receive(peer, IBV_WC_SUCCESS, r->sge.length);
	return IBV_WC_SUCCESS;
}

static int step_rdma(struct qp *qp, struct qp *peer, struct request *r)
{
	bool reads = r->wr.opcode == IBV_WR_RDMA_READ;
	uint32_t left = r->sge.length - r->done, length = left < PACKET ? left : PACKET;
	char *local = local_memory(qp, r, length);
	if (!local)
		return IBV_WC_LOC_PROT_ERR;
	char *remote = translate(peer, r->wr.wr.rdma.rkey, r->wr.wr.rdma.remote_addr + r->done, left,
				 reads ? IBV_ACCESS_REMOTE_READ : IBV_ACCESS_REMOTE_WRITE);
	if (!remote) {
		enter_error_state(peer);
		raise_event(peer->ibv.context, IBV_EVENT_QP_ACCESS_ERR, &peer->ibv);
		return IBV_WC_REM_ACCESS_ERR;
	}
	if (reads) {
		memcpy(local, remote, length);
		if (r->sge.addr >> 48) // application memory is registered above user space
			qp->device->read_bytes += length;
	} else {
		memcpy(remote, local, length);
		peer->device->written_bytes += length;
	}
	if (qp->device->packet_us)
		qp->next_packet_at = now_us() + qp->device->packet_us;
	if (peer->device->ingress_us && !reads) {
		long *free_at = &peer->device->ingress_free_at;
		qp->next_packet_at = *free_at = (*free_at > now_us() ? *free_at : now_us()) + peer->device->ingress_us;
	}
	r->done += length;
	return r->done == r->sge.length ? IBV_WC_SUCCESS : PROGRESS;
}

// step carries out one packet of a queue pair's oldest request.
static int step(struct qp *qp)
{
	struct request *r = &qp->sends[qp->send_head % MAX_DEPTH];
	if (now_us() < qp->next_packet_at)
		return WAITING;
	if (r->wr.opcode == IBV_WR_BIND_MW)
		return bind_window(qp, r);
	struct qp *peer = peer_of(qp);
	if (peer && peer->device->longest_send && r->wr.opcode == IBV_WR_SEND && r->sge.length > peer->device->longest_send)
		peer = NULL;
	if (peer && !peer->device->nic_hung) {
		r->unanswered_since = 0;
		return r->wr.opcode == IBV_WR_SEND ? step_send(qp, peer, r) : step_rdma(qp, peer, r);
	}
	if (peer)
		stall_writes(qp, peer);
	if (!r->unanswered_since)
		r->unanswered_since = now_us();
	return now_us() - r->unanswered_since > RETRY_LIMIT_US ? IBV_WC_RETRY_EXC_ERR : WAITING;
}

void *transfer_packets(void *unused)
{
	for (;;) {
		bool progressed = false, waiting = false;
		lock();
		for (int i = 0; i < MAX_QPS; i++) {
			struct qp *qp = qps[i];
			for (int n = 0; qp && !qp->device->nic_hung && qp->send_head != qp->send_tail && n < BURST; n++) {
				int result = step(qp);
				if (result == WAITING) {
					waiting = true;
					break;
				}
				progressed = true;
				if (result != PROGRESS)
					complete_send(qp, result);
				if (result > IBV_WC_SUCCESS)
					enter_error_state(qp);
			}
		}
		if (!progressed && !waiting)
			pthread_cond_wait(&work_posted, &fabric_lock);
		unlock();
		if (waiting && !progressed)
			usleep(200);
	}
}
