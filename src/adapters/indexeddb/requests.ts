/** IndexedDB's requests and transactions as promises. */

export function resultOf<Result>(request: IDBRequest<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = event => {
      // The other requests of the transaction go on.
      event.preventDefault()
      reject(request.error ?? new Error('A request to IndexedDB failed.'))
    }
  })
}

export function completion(transaction: IDBTransaction): Promise<unknown> {
  return new Promise((resolve, reject) => {
    transaction.oncomplete = resolve
    transaction.onabort = () => reject(transaction.error ?? new DOMException('The transaction was aborted.', 'AbortError'))
  })
}

/** A transaction for reading. It is committed at once, because one that waits for a hanging tab locks out the next opener. */
export function reading<Result>(
  connection: IDBDatabase,
  stores: string | string[],
  ask: (transaction: IDBTransaction) => Promise<Result>
): Promise<Result> {
  const transaction = connection.transaction(stores)
  const result = ask(transaction)
  transaction.commit()
  return result
}
