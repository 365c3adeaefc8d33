/**
 * Wraps IndexedDB's own requests and transactions in promises, for the storage's reads and commits.
 * The storage does not use the library `idb` there, because it has two special needs. It commits a
 * transaction before the requests in it have answered. And one failed request must not abort the
 * other requests of its transaction.
 */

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

/**
 * Runs `ask` in a read transaction, and commits that at once. A transaction that was left to commit
 * by itself would stay open if this tab hung, and would block another tab that takes the storage
 * over.
 *
 * A committed transaction takes no further requests, so `ask` must make all of them before its
 * first await.
 */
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
