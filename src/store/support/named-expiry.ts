/** The rule that a put over an expiring entry must say what becomes of the expiry. */
import { StoreError } from '../../dynamo/core/errors.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'

/**
 * A private key in a call's options, which is set for a collection's put that names no expiry. The
 * symbol is global, because a bundle may have several copies of this file.
 */
export const omitsExpiry: unique symbol = Symbol.for('dynamesh.omitsExpiry')

/** `'undo'` is for a put that brings back a deleted entry which had no expiry. */
export type Omission = 'omitted' | 'undo'

/** Marks the options of a collection's put if they name no expiry. */
export function asEntryPut<Options extends { readonly expiresAt?: number | undefined } | undefined>(
  options: Options,
  isUndo = false
): Options {
  const omission: Omission = isUndo ? 'undo' : 'omitted'
  return { ...options, [omitsExpiry]: options?.expiresAt === undefined ? omission : undefined }
}

/**
 * Refuses a put that names no expiry, if the siblings that it replaces have one. Neither default
 * would be safe. If the put lifted the expiry, an edit of a guest's door code would make that code
 * permanent. If it kept the expiry, a reservation that has just been confirmed would still be
 * deleted.
 *
 * `clock` is read only if there is an expiry, because that is slow in a page.
 */
export function mustNameExpiry(
  named: number | undefined,
  replaced: Parameters<typeof keptExpiryMs>[0],
  clock: { readonly nowMs: number }
): void {
  const expiresAt = keptExpiryMs(replaced)
  if (named !== undefined || expiresAt === 0 || expiresAt <= clock.nowMs) return
  throw expiryNotNamed(expiresAt)
}

/**
 * The same for a put or an update that undoes the delete of an entry that had this expiry. It holds after that
 * time too, or the undo would bring an expired door code back for good.
 */
export function mustNameExpiryOfUndo(named: number | undefined, expiresAt = 0): void {
  if (named === undefined && expiresAt !== 0) throw expiryNotNamed(expiresAt)
}

function expiryNotNamed(expiresAt: number): StoreError {
  return new StoreError(
    'ERR_OPTIONS',
    'The entry expires, so a put, or the undo of its delete, must name expiresAt: a time, or ' +
      'Infinity to lift the expiry. An update keeps it. Nothing was written.',
    { details: { refusal: 'entry expires', expiresAt } }
  )
}
