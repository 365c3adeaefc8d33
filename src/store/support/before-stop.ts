/** Lets a binding hold up `peer.stop()` and `peer.leave()`, for work that must not be cut off. */

/** Returns `undefined` if there is nothing to wait for. The promise never rejects. */
export type BeforeStop = (options: {
  readonly timeoutMs: number
  readonly logger: { warn(message: string, details: Readonly<Record<string, unknown>>): void }
}) => Promise<void> | undefined

const byPeer = new WeakMap<object, Set<BeforeStop>>()

/** Returns a function that takes `before` away again. */
export function holdUpStop(peer: object, before: BeforeStop): () => void {
  const all = byPeer.get(peer) ?? new Set()
  byPeer.set(peer, all.add(before))
  return () => void all.delete(before)
}

/** Calls `stop` within this call, unless a binding has something to wait for. */
export function afterBindings(
  peer: object,
  options: Parameters<BeforeStop>[0],
  stop: () => Promise<void>
): Promise<void> {
  const waits = [...(byPeer.get(peer) ?? [])].flatMap(before => before(options) ?? [])
  return waits.length === 0 ? stop() : Promise.all(waits).then(stop)
}
