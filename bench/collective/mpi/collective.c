// collective broadcast|allreduce BYTES runs the operation twice, checks it, and prints the seconds that the second took at the slowest rank.
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int main(int argc, char **argv) {
	int rank, ranks;
	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	int reduce = strcmp(argv[1], "allreduce") == 0, count = atol(argv[2]) / sizeof(float);
	float *values = calloc(count, sizeof(float)), *sums = calloc(count, sizeof(float));
	double took, slowest;
	for (int round = 0; round < 2; round++) {
		for (int i = 0; i < count; i++)
			values[i] = reduce || rank == 0 ? round + i % 1021 : -1;
		MPI_Barrier(MPI_COMM_WORLD);
		took = MPI_Wtime();
		if (reduce)
			MPI_Allreduce(values, sums, count, MPI_FLOAT, MPI_SUM, MPI_COMM_WORLD);
		else
			MPI_Bcast(values, count, MPI_FLOAT, 0, MPI_COMM_WORLD);
		took = MPI_Wtime() - took;
		for (int i = 0; i < count; i++)
			if ((reduce ? sums[i] / ranks : values[i]) != round + i % 1021)
				MPI_Abort(MPI_COMM_WORLD, 1);
	}
	MPI_Reduce(&took, &slowest, 1, MPI_DOUBLE, MPI_MAX, 0, MPI_COMM_WORLD);
	if (rank == 0)
		printf("%f\n", slowest);
	return MPI_Finalize();
}
