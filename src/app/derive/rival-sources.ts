/**
 * `derive` keeps an output list filled with rows that it computes from an input list. This file
 * warns if two calls of it on one peer fill the same output from different inputs. Each call
 * deletes the rows that its own input does not give, so the output never has the rows of both.
 */

/** The lists of one collection that a derivation reads or writes. */
export interface Side {
  readonly list: string
  /**
   * The scopes of the collection that are used, such as teams. An array has their names, sorted. A
   * string is the name of another list, which has an entry for each scope. It is `undefined` if
   * neither is known.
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
    // oxlint-disable-next-line no-console -- The rows would be missing unseen.
    console.warn(
      'dynamesh: derive: Two calls fill one list from different sources, and each deletes the rows of the ' +
        'other. Derive each source into a collection of its own, and show both.',
      { into: own.into.list, from: own.from.list, earlierFrom: rival.from.list }
    )
}

function overlap(one: Side, other: Side): boolean {
  if (one.list !== other.list) return false
  // Unless both sides name their scopes, they count as overlapping only if they get their scopes
  // from the same list, or if the scopes of both are unknown.
  if (typeof one.scopes !== 'object' || typeof other.scopes !== 'object')
    return one.scopes === other.scopes
  const scopes = new Set(one.scopes)
  return other.scopes.some(scope => scopes.has(scope))
}
