/**
 * `derive` keeps an output list filled with rows that it computes from an input list. This file
 * refuses a second call on one peer that would fill the same output from another input. Each call
 * deletes the rows that its own input does not give, so the output would never have those of both.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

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

export function mustHaveNoRival(own: Flow, running: readonly Flow[]): void {
  const rival = running.find(
    ({ from, into }) => overlap(into, own.into) && !includes(own.from, from)
  )
  if (rival !== undefined)
    throw new StoreError(
      'ERR_USAGE',
      `An earlier call of derive fills ${own.into.list} from another source, and each would delete ` +
        'the rows of the other. Derive each source into a collection of its own, and show both. ' +
        'To change the source, stop the earlier derivation first, or restart the server.',
      { details: { into: own.into.list, from: own.from.list, earlierFrom: rival.from.list } }
    )
}

/** True if `outer` has all lists of `inner`, as when a later call adds a scope. */
function includes(outer: Side, { list, scopes }: Side): boolean {
  const outerScopes = outer.scopes
  if (outer.list !== list) return false
  if (typeof outerScopes !== 'object' || typeof scopes !== 'object') return outerScopes === scopes
  return scopes.every(scope => outerScopes.includes(scope))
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
