// Command browser looks at the pages of a node as people do, in Chromium.
//
//	go run -C test/outside/browser . --shots DIR
//
// The tour: the demo's page is opened, its chart moves, a cable is pulled with the mouse and the others take over, it is plugged in with
// the keyboard and carries again, and nothing was lost or doubled. The crowd: a page of 200 peers and 1000 rails, of which it measures
// how long the browser takes for a frame, and what the page costs a node that has as many. The door: a page that wants a token, and
// gives the other ports of its host no credential.
//
// The actors: the first screen of a node with 200 peers and 10,000 actors names the one that is stuck, and the peer that feeds it.
//
// The cluster: a member of a real cluster joins, falls silent and is removed. Addresses and kinds stay text. A failing durable
// message is dropped with its button.
//
// The outages: a node is killed, stopped, frozen, firewalled, restarted and drained, and its page says so within ten seconds. The deaths:
// two of three members are killed. Both run in a network namespace of their own, which takes root.
//
// The troubles, also in a namespace: a node with slow snapshots is frozen and killed, calls go to a missing actor, and named peers are
// killed. The cuts: the demo's page reports overlapping cuts, and those of drained and idle cables, and its diagram holds still. The
// controls: Find, the pager, and Back after a wrong token.
//
// With --page it looks at any node's page.
//
// Everywhere: no error on the console, no request to anybody else, nothing wider than a phone, and no serious fault that axe-core
// finds (axe.min.js, version 4.14.1, as it is published). Pictures of it all, light, dark and of a phone's size, are for people to look at.
//
// It waits for what is to be seen, as long as it takes on a machine that is busy or stands still for a while. Only the crowd measures time,
// and there what people wait for counts only where an empty page has its frames in time.
//
// Exit codes: 0 all of it held, 1 something did not. What is missing on the machine is a failure, nothing is skipped.
//
// Owner: main; the browser and the programs end with it. It is a module of its own, so that nobody else needs a browser's protocol.
//
// Start reading at main.go, then tour.go; probe.js is what is asked of a page.
package main
