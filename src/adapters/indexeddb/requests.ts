/**
 * IndexedDB's own requests and transactions as promises, for reads and commits. Those do without
 * `idb`: they commit before their requests have answered, and a failed request must not end the
 * others.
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
 * A transaction for reading. It is committed at once, because one that waits for a hanging tab
 * locks out the next opener.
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

/** Keeps a failure from being reported as unhandled; whoever awaits the promise still gets it. */
export function unwatched<Result>(done: Promise<Result>): Promise<Result> {
  done.catch(() => undefined)
  return done
}

export function completion(transaction: IDBTransaction): Promise<unknown> {
  return new Promise((resolve, reject) => {
    transaction.oncomplete = resolve
    transaction.onabort = () =>
      reject(transaction.error ?? new DOMException('The transaction was aborted.', 'AbortError'))
  })
}

/** Does nothing for a transaction that has ended already. */
export function abort(transaction: IDBTransaction): void {
  try {
    transaction.abort()
  } catch {
    // The transaction has already ended.
  }
}
