/** Reads the URL of a request for a mailbox: `BASE/mailboxes/ID[/NAME][?known=DIGEST]`. */
export interface Route {
  readonly base: string
  readonly id: string
  /** Of a segment. */
  readonly name: string | undefined
  readonly knownDigest: string
}

export function routeOf(url: string): Route | undefined {
  const [path = '', query] = url.split('?', 2)
  const match = /\/mailboxes\/([\da-f]{64})(?:\/([^/]+))?$/.exec(path)
  if (match === null) return undefined
  const [, id = '', name] = match
  const knownDigest = new URLSearchParams(query).get('known') ?? ''
  // A slice of a string keeps all of it alive, and the id stays in memory with its mailbox.
  return { base: path.slice(0, match.index), id: Buffer.from(id).toString(), name, knownDigest }
}
