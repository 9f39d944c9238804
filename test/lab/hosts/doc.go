// Package hosts tests nodes on hosts that are not simply a set of NICs with one address each: bridges, shared and moving addresses, and
// addresses on lo. It also runs the recipes of docs/operations/networks.md as they are written. The tests need root, ip and tc.
package hosts
