/**
 * Recognises Yjs's automatic clean-ups. After the edits of others, Yjs deletes formats that have
 * become redundant, as when two people have made the same word bold. A `Doc` reports such a
 * *clean-up* like an edit of its own user. But that user may have no permission to write, so the
 * caller holds clean-ups back until she makes a real edit.
 */
import { ContentFormat, Item, iterateDeletedStructs, type Doc, type Transaction } from 'yjs'

/**
 * Returns a set to which the transaction of each clean-up of `doc` is added, before its update is
 * reported. Yjs does not mark a clean-up. It is recognised as a local transaction without an
 * origin, which directly follows a remote one, and only deletes formats.
 */
export function cleanUpsOf(doc: Doc, signal: AbortSignal): WeakSet<Transaction> {
  const cleanUps = new WeakSet<Transaction>()
  let isAfterRemote = false
  const ended = (transaction: Transaction): void => {
    if (!transaction.local) isAfterRemote = true
    else if (isAfterRemote && transaction.origin === null && deletesOnlyFormats(transaction))
      cleanUps.add(transaction)
  }
  const allEnded = (): void => void (isAfterRemote = false)
  doc.on('afterTransaction', ended)
  doc.on('afterAllTransactions', allEnded)
  signal.addEventListener('abort', () => {
    doc.off('afterTransaction', ended)
    doc.off('afterAllTransactions', allEnded)
  })
  return cleanUps
}

function deletesOnlyFormats(transaction: Transaction): boolean {
  const { doc, beforeState, afterState, deleteSet } = transaction
  // Each insertion advances this client's clock, so an unchanged clock means that there was none.
  let onlyFormats = beforeState.get(doc.clientID) === afterState.get(doc.clientID)
  iterateDeletedStructs(transaction, deleteSet, struct => {
    onlyFormats &&= struct instanceof Item && struct.content instanceof ContentFormat
  })
  return onlyFormats
}
