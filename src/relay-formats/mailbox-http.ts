/**
 * The constants that a relay and its clients share for reaching a *mailbox*, a group's encrypted
 * log, over HTTP. `docs/operating/relay.md` lists the routes. No request has a custom header or a
 * content type, so a browser sends no CORS preflight.
 */

/**
 * The relay puts this header on each answer of these routes. A captive portal, or a site that
 * serves its page at every path, also answers with a success. Without the header, a member could
 * take that for the relay's acknowledgement of her edits.
 */
export const markHeader = 'dynamesh-mailbox'
/** The value of `markHeader`. A member refuses a relay that sends a lower one. */
export const routesVersion = 2

/** The statuses of the routes' answers. Any other status is a refusal, with a `message` in JSON. */
export const statuses = {
  /** The body has what was asked for, such as a *segment*, which is one piece of the log. */
  found: 200,
  /** The segment was appended. */
  stored: 201,
  /** The list of segments is still the one that the client knows. */
  unchanged: 204,
  /** The answer to a long poll, which waits for that list to change. */
  waited: 200,
  /** The append conflicts with the present state of the mailbox, and was not stored. */
  conflict: 409,
  /** The mailbox does not have the segment that was asked for. */
  gone: 410,
  /** There is no space for the append. */
  full: 507
} as const

/**
 * How long a relay holds a long poll. It is below 30 seconds, after which some proxies end a silent
 * request.
 */
export const longPollMs = 20_000
/**
 * During a long poll, the relay sends a byte this often, so that the waiting client notices a dead
 * connection.
 */
export const longPollHeartbeatMs = 2000
