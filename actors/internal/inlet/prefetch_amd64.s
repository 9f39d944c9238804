#include "textflag.h"

// func prefetchLines(addresses []uintptr)
TEXT ·prefetchLines(SB), NOSPLIT, $0-24
	MOVQ addresses_base+0(FP), SI
	MOVQ addresses_len+8(FP), CX

next:
	DECQ       CX
	JS         done
	MOVQ       (SI), AX
	TESTQ      AX, AX
	JZ         done
	PREFETCHT0 (AX)
	ADDQ       $8, SI
	JMP        next

done:
	RET
