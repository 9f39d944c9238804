package main

// The packages that hold the tests.
const (
	sched    = "internal/sched"
	steering = "test/sim/steering"
)

// witness names a test that fails if a constant of the scheduler has the value without, which turns its rule off.
type witness struct{ constant, without, dir, test string }

var table = []witness{
	// degraded.go
	{"degradedFactor", "1", sched, "TestABurstDoesNotMakeAnotherPathSlow"},
	{"standbyFactor", "1e9", steering, "TestAStandbyTakesOverFromARailThatDeliversLittleAndHandsBack"},
	{"chunkTime", "0", sched, "TestALittleLossIsNoFault"},
	{"patience", "time.Nanosecond", sched, "TestOnlyAPathThatDeliversOvertakesAnother"},
	{"proofBytes", "0", sched, "TestAPathThatADrainWaitsForAsksForAReview"},
	// delivery.go
	{"packetSize", "1e9", sched, "TestLossLimitsTheRateOfADistantPath"},
	{"timeout", "0.0", sched, "TestADefectivePathIsAvoidedUntilItHeals"},
	{"stallingLoss", "1e9", sched, "TestADefectivePathIsAvoidedUntilItHeals"},
	// estimate.go
	{"rateMemory", "time.Duration(0)", sched, "TestOneSlowSampleDoesNotReplaceTheRate"},
	{"stallsAveraged", "0", sched, "TestABurstDoesNotLiftTheLimitOfALossyPath"},
	{"lightLoad", "1 << 40", sched, "TestThePeersQueueDoesNotMakeAProbedPathSlow"},
	{"sampleBytes", "0", sched, "TestADefectivePathIsAvoidedUntilItHeals"},
	{"rttNoise", "time.Duration(0)", sched, "TestLightTrafficMovesOnlyForAClearGain"},
	// lead.go
	{"memory", "time.Microsecond", sched, "TestThePeersQueueDoesNotDriveRepliesOntoALossyPath"},
	{"tolerance", "1", sched, "TestALossyPathDoesNotLeadForASmallGain"},
	// loss.go
	{"lossPackets", "1e12", sched, "TestALowLossRatioShowsAfterALongCleanHistory"},
	{"lossCount", "1e12", sched, "TestADefectivePathIsAvoidedUntilItHeals"},
	{"latestPackets", "1e12", sched, "TestTheOnsetOfLossShowsAfterALongCleanHistory"},
	{"surprise", "1e12", sched, "TestTheOnsetOfLossShowsAfterALongCleanHistory"},
	{"healedAfter", "1e12", sched, "TestTheEndOfLossShowsWithinAFewHundredPackets"},
	// pick.go
	{"spillBytes", "0", sched, "TestMessagesStayOnOnePathWhileItsQueueIsShort"},
	{"runBytes", "0", sched, "TestTinyOperationsShareOneComparison"},
	// probation.go
	{"proofs", "1", sched, "TestAReturningPathNeedsThreeProbes"},
	{"rampStart", "1.0", sched, "TestAReturningPathProvesItselfAndRampsUp"},
	{"rampTime", "time.Nanosecond", sched, "TestAReturningPathProvesItselfAndRampsUp"},
	{"maxWait", "time.Hour", sched, "TestProbationLastsAtMostFiveSeconds"},
	{"flapMemory", "1000 * time.Hour", sched, "TestAMinuteWithoutAFailureEndsALongProbation"},
	{"stuckAfter", "0", sched, "TestConnectionsThatEndAtOnceAreNoBlackHole"},
	// probe.go
	{"ProbeSize", "1500", sched, "TestAPathThatDropsOnlyJumboFramesFailsItsProbation"},
	{"plainRounds", "0", sched, "TestThePeersQueueDoesNotMakeAProbedPathSlow"},
	{"trainRounds", "proofs", sched, "TestATrainOutlastsAShapersBurst"},
	{"resolution", "time.Nanosecond", sched, "TestTheCPUTimeOfAProbeIsNoLimit"},
	{"probeLimit", "1e12", sched, "TestAPathThatIsTooFastForProbesIsNotSlow"},
	{"trainTime", "time.Hour", sched, "TestATrainDoesNotOccupyASlowPathToCountLosses"},
	{"refreshEvery", "time.Duration(0)", sched, "TestProbesOfAHealthyIdlePathBecomeRare"},
	{"refreshPart", "1", sched, "TestProbesAreASmallPartOfLightTraffic"},
	{"maxCalm", "0", sched, "TestProbesOfAHealthyIdlePathBecomeRare"},
	{"retryEvery", "time.Hour", sched, "TestARepairShowsUnderLightTraffic"},
	{"standbyEvery", "1000 * time.Hour", sched, "TestARepairShowsWithinAMinuteWithoutTraffic"},
	// scheduler.go
	{"rttSlack", "rttNoise", sched, "TestOneSlowFirstPingDoesNotMoveLightTraffic"},
}
