/** Refuses an old browser with a sentence for its user, before a missing function is called. */
import { StoreError } from '../../dynamo/core/errors.ts'

/** @throws `ERR_BROWSER_TOO_OLD` */
export function checkBrowser(): void {
  // Of all that dynamesh uses, one of these functions was the last to arrive in each browser engine.
  const isRecent = [
    typeof URL.canParse,
    typeof Promise.withResolvers,
    typeof AbortSignal.any,
    // A sign-out needs this to find all that it must delete. A peer in memory needs no IndexedDB.
    typeof IDBFactory === 'undefined' ? 'function' : typeof IDBFactory.prototype.databases
  ].every(type => type === 'function')
  // jsdom has no `isSecureContext`, and a peer in memory works there without them.
  if (!isRecent && 'isSecureContext' in globalThis)
    throw new StoreError(
      'ERR_BROWSER_TOO_OLD',
      'This browser is too old. Use Chrome 120, Firefox 126, Safari or iOS 17.4, or a later version.'
    )
}
