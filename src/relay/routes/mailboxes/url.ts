/**
 * Parses the URL of a request for a mailbox:
 * `BASE/mailboxes/ID[/NAME[?from=BYTE]][?known=DIGEST[&wait]]`.
 *
 * A mailbox is a group's log of *segments*. A GET with a segment's `NAME` downloads that segment. A
 * GET without one lists the names. `DIGEST` is the hash of the list that the client already has, so
 * an unchanged list is not sent again. With `wait`, the request is a long poll for a change.
 */

export interface Route {
  readonly base: string
  readonly id: string
  /** The name of a segment, `progress` or `push`. It is `undefined` for the mailbox itself. */
  readonly name: string | undefined
  /** The first byte of the segment that is asked for. */
  readonly offset: number
  /**
   * True if the request may get a segment that a later append has just replaced, and that the relay
   * still has in memory. Only a request with `from` may, because other clients expect status 410.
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
