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

/** Any other status is a refusal, with a `message` in JSON. */
export const statuses = {
  found: 200,
  stored: 201,
  unchanged: 204,
  waited: 200,
  conflict: 409,
  gone: 410,
  full: 507
} as const

/** How long a relay holds a long poll. Proxies end a silent request after 30 seconds or more. */
export const longPollMs = 20_000
/**
 * During a long poll, the relay sends a byte this often, so that the waiting client notices a dead
 * connection.
 */
export const longPollHeartbeatMs = 2000
