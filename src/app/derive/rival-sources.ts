/**
 * Warns if two calls of `derive` on one peer fill the same list from different inputs. Each deletes
 * the rows that its own input does not give, so such a list never has the rows of both.
 */

/** The lists of one collection that a derivation reads or writes. */
export interface Side {
  readonly list: string
  /**
   * The scopes of the collection that are used, such as teams. This is either their sorted names,
   * or the name of another list, whose entries name them. It is `undefined` if neither is known.
   */
  readonly scopes: readonly string[] | string | undefined
}

export interface Flow {
  readonly from: Side
  readonly into: Side
}

export function warnOfRivals(own: Flow, running: readonly Flow[]): void {
  const rival = running.find(
    ({ from, into }) => overlap(into, own.into) && JSON.stringify(from) !== JSON.stringify(own.from)
  )
  if (rival !== undefined)
    // oxlint-disable-next-line no-console -- A peer has no logger by default, and the rows would be missing unseen.
    console.warn(
      'dynamesh: derive: Two calls fill one list from different sources, and each deletes the rows of the ' +
        'other. Derive each source into a collection of its own, and show both.',
      { into: own.into.list, from: own.from.list, earlierFrom: rival.from.list }
    )
}

function overlap(one: Side, other: Side): boolean {
  if (one.list !== other.list) return false
  if (typeof one.scopes !== 'object' || typeof other.scopes !== 'object')
    return one.scopes === other.scopes
  const scopes = new Set(one.scopes)
  return other.scopes.some(scope => scopes.has(scope))
}
