/**
 * Last-write-wins picks the sibling with the latest hybrid time, and breaks ties by dot (the paper,
 * section 6, "timestamp based reconciliation").
 *
 * It only guarantees that all peers pick the same one. **It loses acknowledged writes**: the next
 * write discards the concurrent values, and a clock that runs ahead always wins. When five clients
 * add to one set, it loses 6 or 7 adds in 10 (`npm run bench -- experiments one-key-set`). So it is
 * opt-in, for data where only the newest value matters.
 */

/** The fields that decide the winner. */
export interface DatedSibling {
  readonly hybridTime: number
  readonly dot: string
}

/** The sibling that wins; `undefined` if there is none. A delete wins like a value. */
export function lastWritten<Each extends DatedSibling>(
  siblings: readonly Each[]
): Each | undefined {
  let last: Each | undefined
  for (const sibling of siblings) if (last === undefined || isLater(sibling, last)) last = sibling
  return last
}

function isLater(a: DatedSibling, b: DatedSibling): boolean {
  return a.hybridTime === b.hybridTime ? a.dot > b.dot : a.hybridTime > b.hybridTime
}
