/**
 * A key that says when a backup was last restored. A backup lacks the later changes of users' rights,
 * so what was given out before that time must end.
 */
const key = '@restored'

interface Marked {
  get(key: string, options: object): Promise<{ readonly texts: readonly (string | undefined)[] }>
  update(key: string, change: () => string): Promise<unknown>
}

export async function markRestored(peer: Pick<Marked, 'update'>): Promise<void> {
  await peer.update(key, () => String(Date.now()))
}

/** Milliseconds since 1970, and 0 if there has been no restore. */
export async function restoredAtMs(
  peer: Pick<Marked, 'get'>,
  quorum: object = {}
): Promise<number> {
  const { texts } = await peer.get(key, quorum)
  return Math.max(0, ...texts.map(text => Number(text) || 0))
}
