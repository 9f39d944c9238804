package main

import (
	"slices"
)

// The packages that hold the tests.
const (
	sched    = "endpoint/session/sched"
	share    = "endpoint/session/share"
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
	{"recoveryMargin", "1", sched, "TestAPathNearTheLimitKeepsItsJudgment"},
	{"blamedStall", "0", sched, "TestSlightLossIsNotBlamedForAShortfall"},
	{"overtakeFactor", "1", sched, "TestDataIsNotSentAgainForASmallGain"},
	{"progressFactor", "1", sched, "TestAPausedHostMakesNoPathOvertakeAnother"},
	// delivery.go
	{"packetSize", "1e9", sched, "TestLossLimitsTheRateOfADistantPath"},
	{"timeout", "0.0", sched, "TestADefectivePathIsAvoidedUntilItHeals"},
	{"stallingLoss", "1e9", sched, "TestADefectivePathIsAvoidedUntilItHeals"},
	{"stallOneIn", "1", sched, "TestThePeersQueueDoesNotDriveRepliesOntoALossyPath"},
	{"lossPerTimeout", "1e9", sched, "TestOfTwoStallingPathsOnlyAFarLossierOneIsAvoided"},
	{"windowFit", "1e9", sched, "TestLossLimitsTheRateOfADistantPath"},
	{"timeoutFit", "0", sched, "TestTheRateUnderLossIsThatOfCUBIC"},
	{"lossyStall", "1e9", sched, "TestABurstDoesNotLiftTheLimitOfALossyPath"},
	{"stallError", "1", sched, "TestOfTwoStallingPathsOnlyAFarLossierOneIsAvoided"},
	// estimate.go
	{"rateMemory", "time.Duration(0)", sched, "TestOneSlowSampleDoesNotReplaceTheRate"},
	{"stallsAveraged", "0", sched, "TestABurstDoesNotLiftTheLimitOfALossyPath"},
	{"sampleBytes", "0", sched, "TestADefectivePathIsAvoidedUntilItHeals"},
	{"sampleTime", "time.Duration(0)", sched, "TestOnlyASustainedTransferMeasuresARate"},
	{"burstBytes", "1 << 40", sched, "TestOnlyASustainedTransferMeasuresARate"},
	{"sampleFlights", "1", sched, "TestOnlyASustainedTransferMeasuresARate"},
	{"oneWayFactor", "0", sched, "TestOnlyASustainedTransferMeasuresARate"},
	{"queueFactor", "1", sched, "TestALittleDelayIsNoQueue"},
	{"hostQueueFlights", "1e9", sched, "TestAQueueBeforeTheSocketShowsTheCapacity"},
	{"collapseFactor", "1e9", sched, "TestALightLoadShowsOnlyACollapseOfTheRate"},
	{"rateError", "1", sched, "TestOnlyAFarHigherSampleRefutesALimit"},
	{"timedBytes", "1 << 40", sched, "TestAWriteShowsTheCapacityUnlessItsDelayHasAnotherCause"},
	{"lateAckFactor", "1", sched, "TestAWriteShowsTheCapacityUnlessItsDelayHasAnotherCause"},
	{"transitError", "1", sched, "TestRequestsMoveOnlyToAFarWiderPath"},
	// evidence.go
	{"limitsNeeded", "1", sched, "TestItTakesThreeMeasurementsToFindAPathSlow"},
	// lateness.go
	{"lateFactor", "1e9", steering, "TestALoneTransferAvoidsANICThatKeepsPausing"},
	// lead.go
	{"memory", "time.Microsecond", sched, "TestThePeersQueueDoesNotDriveRepliesOntoALossyPath"},
	{"tolerance", "1", sched, "TestALossyPathDoesNotLeadForASmallGain"},
	{"clearGain", "1", sched, "TestAFlowThatMustDrainMovesOnlyForAClearGain"},
	// loss.go
	{"lossPackets", "1e12", sched, "TestALowLossRatioShowsAfterALongCleanHistory"},
	{"lossCount", "1e12", sched, "TestADefectivePathIsAvoidedUntilItHeals"},
	{"latestPackets", "1e12", sched, "TestTheOnsetOfLossShowsAfterALongCleanHistory"},
	{"surprise", "1e12", sched, "TestTheOnsetOfLossShowsAfterALongCleanHistory"},
	{"healedAfter", "1e12", sched, "TestTheEndOfLossShowsWithinAFewHundredPackets"},
	{"burstSamples", "1", sched, "TestOneBurstOfLossIsIgnored"},
	{"maxLatest", "1e12", sched, "TestAFewLossesOnAFastPathDoNotReplaceItsHistory"},
	// pick.go
	{"spillBytes", "0", sched, "TestMessagesStayOnOnePathWhileItsQueueIsShort"},
	{"runBytes", "0", sched, "TestTinyOperationsShareOneComparison"},
	{"batchMargins", "1e9", sched, "TestABatchOccupiesASlowPathOnlyBriefly"},
	{"trialMargins", "0", sched, "TestAGuessedCapacityIsBelievedForALimitedBacklog"},
	{"trialRoundTrips", "0", sched, "TestAGuessedCapacityIsBelievedForALimitedBacklog"},
	// probation.go
	{"proofs", "1", sched, "TestAReturningPathNeedsThreeProbes"},
	{"rampStart", "1.0", sched, "TestAReturningPathProvesItselfAndRampsUp"},
	{"rampTime", "time.Nanosecond", sched, "TestAReturningPathProvesItselfAndRampsUp"},
	{"rampSteps", "1", sched, "TestARampAsksForReviewsOnItsWay"},
	{"maxWait", "time.Hour", sched, "TestProbationLastsAtMostFiveSeconds"},
	{"maxDoublings", "1000", sched, "TestEndlessFlappingKeepsTheLongestProbation"},
	{"outlastFactor", "0", sched, "TestAFlappingPathIsUsedOnlyAsTheLast"},
	{"failureCut", "1", sched, "TestAPathThatFailsWithDataWaitingResumesAtALowerRate"},
	{"flapMemory", "1000 * time.Hour", sched, "TestAMinuteWithoutAFailureEndsALongProbation"},
	{"realOutage", "1000 * time.Hour", sched, "TestAPathIsSteadyUnlessItHasJustReturnedQuickly"},
	{"stuckAfter", "0", sched, "TestConnectionsThatEndAtOnceAreNoBlackHole"},
	{"blackHoleAfter", "1", sched, "TestTwoLostProofsMeanABlackHole"},
	// probe.go
	{"ProbeSize", "1500", sched, "TestAPathThatDropsOnlyJumboFramesFailsItsProbation"},
	{"plainRounds", "0", sched, "TestThePeersQueueDoesNotMakeAProbedPathSlow"},
	{"trainRounds", "proofs", sched, "TestATrainOutlastsAShapersBurst"},
	{"resolution", "time.Nanosecond", sched, "TestTheCPUTimeOfAProbeIsNoLimit"},
	{"probeLimit", "1e12", sched, "TestAPathThatIsTooFastForProbesIsNotSlow"},
	{"trainTime", "time.Hour", sched, "TestATrainDoesNotOccupyASlowPathToCountLosses"},
	{"idleBacklog", "1 << 40", sched, "TestATrainWaitsUntilThePathIsNearlyIdle"},
	{"nearRoundTrip", "0", sched, "TestOnlyANearPathGetsItsFirstTrainWhileItIsBusy"},
	{"refreshEvery", "time.Duration(0)", sched, "TestProbesOfAHealthyIdlePathBecomeRare"},
	{"refreshPart", "1", sched, "TestProbesAreASmallPartOfLightTraffic"},
	{"maxCalm", "0", sched, "TestProbesOfAHealthyIdlePathBecomeRare"},
	{"retryEvery", "time.Hour", sched, "TestARepairShowsUnderLightTraffic"},
	{"maxSharers", "1", sched, "TestBusySessionsDivideTheProbes"},
	{"maxRatePause", "time.Hour", sched, "TestAVerySlowPathIsMeasuredAgainWithinSeconds"},
	{"standbyEvery", "1000 * time.Hour", sched, "TestARepairShowsWithinAMinuteWithoutTraffic"},
	// roundtrip.go
	{"lightLoad", "1 << 40", sched, "TestThePeersQueueDoesNotMakeAProbedPathSlow"},
	{"recentPings", "1", sched, "TestOnlySeveralSlowPingsRaiseTheRoundTrip"},
	{"rttNoise", "time.Duration(0)", sched, "TestLightTrafficMovesOnlyForAClearGain"},
	{"pingNoise", "time.Hour", sched, "TestAPathIsFartherOnlyBeyondTheNoiseOfThePings"},
	{"spreadFactor", "0", sched, "TestAPathIsFartherOnlyBeyondTheNoiseOfThePings"},
	{"jitterPart", "1e9", sched, "TestAWriteShowsTheCapacityUnlessItsDelayHasAnotherCause"},
	{"peerQueueBytes", "1 << 40", sched, "TestThePeersQueueDoesNotDriveRepliesOntoALossyPath"},
	// home.go
	{"rttSlack", "time.Duration(rttNoise)", sched, "TestOneSlowFirstPingDoesNotMoveLightTraffic"},
	{"pingLegs", "1", sched, "TestRequestsDoNotFleeFromTheDelayThatTheyCause"},
}

// rule is a witness for a rule that has no constant in the scheduler. Its field constant has the rule's text, which occurs once in file.
type rule struct {
	file string
	witness
}

const meterFile = share + "/meter.go"

var rules = []rule{
	{"endpoint/session/sched/scheduler.go", witness{"wait <= 0 ||", "true ||", "actors", "TestPauseOfAFastRailMovesNoBurstToAThinOne"}},
	{"endpoint/session/sched/estimate.go", witness{"max(r.startWait-r.ackWait, 0)", "0", sched, "TestBunchedAcksDoNotRaiseTheRate"}},
	{"endpoint/session/sched/path.go", witness{"p.rate.burst", "p.rate.latest", sched,
		"TestAnAckThatMayHaveBeenHeldDoesNotRaiseTheBurstRate"}},
	{"endpoint/session/gauge.go", witness{"m.inflated()", "false", "test/nodes/sharing", "TestAnInflatedDelayIsMeasuredAgain"}},
	{"endpoint/session/gauge.go", witness{"clock == 0", "true", steering, "TestAQueueOnTheWayBackDoesNotSlowAnUpload"}},
	{"endpoint/session/dispatch.go", witness{"o.Saturated", "false", "actors", "TestSaturatedStreamsKeepLongQueues"}},
	{meterFile, witness{"10 * time.Millisecond", "time.Nanosecond", share, "TestATrialOnAFastLinkOutlastsTheReadersRoundTrip"}},
	{meterFile, witness{"drainPeriods*m.period", "m.period", share, "TestTrialsAreRareIfQueuesTakeLongToDrain"}},
	{meterFile, witness{"200 * time.Millisecond", "time.Hour", share, "TestATrialPausesATrickleOnlyBriefly"}},
	{meterFile, witness{"256 << 10", "0", share, "TestATrialOnASlowLinkSeesEnoughOfTheReader"}},
	{meterFile, witness{"m.round+int64(bytes)", "0", share, "TestAGapBetweenLumpsIsNoEmptyQueue"}},
	{meterFile, witness{"windowPeriods        = 4", "windowPeriods = 1", share, "TestAReaderKeepsItsRateAndTheBackgroundGoesOn"}},
	{meterFile, witness{"paceTrials * ", "", share, "TestTheBackgroundFollowsAReaderThatComesAndGoes"}},
	{meterFile, witness{"+ drained", "+ 0*drained", share, "TestTrialsAreRareIfQueuesTakeLongToDrain"}},
	{meterFile, witness{"span /= firstPart", "", share, "TestASlowStartCostsTheBackgroundLittle"}},
	{meterFile, witness{"), lastRetry)", "), 1e9)", share, "TestTrialsNeverBecomeTooRareForALoadThatChanges"}},
	{meterFile, witness{"(gainPart+1)", "gainPart", share, "TestASmallGainIsNotWorthPacing"}},
	{meterFile, witness{"clearlyAbove(foreground, m.alone)", "m.alone == 0", share, "TestAReaderThatRecoversSlowlyGetsItsWholeRate"}},
	{meterFile, witness{"max(2*m.retry, firstRetry)", "0", share, "TestTheBackgroundFillsWhatASteadyLoadLeaves"}},
	{meterFile, witness{"m.total() / floorPart", "m.total() / 1e9", share, "TestAReaderKeepsItsRateAndTheBackgroundGoesOn"}},
	{meterFile, witness{"price = 8", "price = 1e9", share, "TestALightCallerCostsTheBackgroundLittle"}},
	{meterFile, witness{"fill*m.total()", "1e9*m.total()", share, "TestThePaceStopsShortOfAFullLink"}},
	{meterFile, witness{"0.95", "0.0", share, "TestTheBackgroundFollowsAReaderThatComesAndGoes"}},
	{meterFile, witness{"m.recent < 2*m.total()", "true", share, "TestAReaderThatBeginsInATrialDoesNotSlowALightBackground"}},
}

// witnesses returns those of the constants and of the rules.
func witnesses() []witness {
	all := slices.Clone(table)
	for _, r := range rules {
		all = append(all, r.witness)
	}
	return all
}
