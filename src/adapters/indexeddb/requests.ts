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
 * Runs `ask` in a read transaction. `ask` must make all its requests before its first await,
 * because the transaction is committed at once. Otherwise the transaction would stay open while
 * this tab hangs, and would block another tab that takes the storage over.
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
