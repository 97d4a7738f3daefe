// Package audit records who made which security-relevant change on this node. It writes one JSON line
// per event to a dedicated log file, as docs/audit.rst specifies.
//
// Write never blocks and never uses the disk, so a full or hanging disk cannot delay a revocation. The
// queue and the lines are limited in size. Readers see each line completely or not at all. Lost lines
// are counted, and the log reports their number as soon as it can be written again. An event has no
// field for secrets or error texts.
//
// All methods may be called concurrently. A nil Log writes nothing.
package audit
