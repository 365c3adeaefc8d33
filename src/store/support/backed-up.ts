/**
 * Lets work of which no device keeps a copy, such as an invoice number, wait until it is in the
 * backup stream. Otherwise a lost machine could give that number again.
 */

/**
 * Never rejects. While the bucket is away, it resolves without waiting. On a server that stops because
 * another has taken its stream over, it never resolves.
 */
export type BackupWait = () => Promise<void>

/** Bundles may have copies of this file. */
const waitsKey = Symbol.for('dynamesh.backup-waits')
const waits = ((globalThis as { [waitsKey]?: WeakMap<object, BackupWait> })[waitsKey] ??=
  new WeakMap<object, BackupWait>())

export function setBackupWait(peer: object, wait: BackupWait | undefined): void {
  if (wait === undefined) waits.delete(peer)
  else waits.set(peer, wait)
}

/** Resolves when all that the peer has committed is in its stream. It is `undefined` without one. */
export function backedUp(peer: object): Promise<void> | undefined {
  return waits.get(peer)?.()
}
