// Package supervision is for applications that set actors.Config.Policy: it decides whether and when a failed rail is redialed. The rail's
// traffic moves to other rails at once, regardless of the policy.
//
// Applications tune [Default] or implement [Policy], which maps a [History] and a [Failure] to a [Directive], and set it as
// actors.Config.Policy. [Strategy], [Record], [Classify] and [Perform] serve the rail actors, which publish one
// actor.SupervisorEvent per failure.
//
// Times are durations since the node started. Apart from the protoactor adapter, the package is deterministic.
package supervision
