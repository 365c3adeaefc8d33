/**
 * Parses the URL of a request for a mailbox:
 * `BASE/mailboxes/ID[/NAME[?from=BYTE]][?known=DIGEST[&wait]]`.
 *
 * A mailbox is a group's log of *segments*. A GET with a segment's `NAME` downloads that segment. A
 * GET without one lists the names. `DIGEST` is the hash of the list that the client already has, so
 * an unchanged list is not sent again. With `wait`, the request is a long poll for a change.
 */

export interface Route {
  /** The path before `/mailboxes/`. The caller compares it with the relay's own path. */
  readonly base: string
  readonly id: string
  /**
   * The name of a segment, or one of two special names: `progress` asks how many bytes of an upload
   * have arrived, and `push` is the route for Web Push. It is `undefined` for the mailbox itself.
   */
  readonly name: string | undefined
  /** The first byte of the segment that is asked for. */
  readonly offset: number
  /**
   * An upload of a new segment can replace older segments. A request for a replaced segment
   * normally gets status 410 (Gone). If this is true, it gets the segment as long as the relay
   * still has it in memory. A client opts in by sending `from`, because clients that do not send it
   * expect the 410.
   */
  readonly takesReplaced: boolean
  readonly knownDigest: string
  readonly isLongPoll: boolean
}

export function routeOf(url: string): Route | undefined {
  const [path = '', query] = url.split('?', 2)
  const match = /\/mailboxes\/([\da-f]{64})(?:\/([^/]+))?$/.exec(path)
  if (match === null) return undefined
  const [, id = '', name] = match
  const fields = new URLSearchParams(query)
  const offset = Number(fields.get('from'))
  const request = {
    name,
    offset,
    takesReplaced: fields.has('from'),
    knownDigest: fields.get('known') ?? '',
    isLongPoll: fields.has('wait')
  }
  // The id is copied, because a slice would keep the whole URL in memory with its mailbox.
  return { base: path.slice(0, match.index), id: id.split('').join(''), ...request }
}
