// Package hostapi declares the part of an endpoint that only package actors uses. Keeping it here leaves it out of the documentation and
// the compatibility promise of endpoint.Endpoint.
package hostapi
