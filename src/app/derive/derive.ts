/**
 * The public call `derive`, which checks its options, and starts to maintain a materialized view
 * (`deriver.ts`). `README.md` has the design.
 */
import type { Peer } from '../../store/api/peer.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { Deriver } from './deriver.ts'
import type { Side } from './rival-sources.ts'
import { takeOver } from './takeover.ts'
import type { Derivation, DeriveOptions } from './types.ts'
import { isVersion, viewOf } from './view.ts'

/**
 * Keeps the lists of `into` equal to what `rows` gives for the entries of `from`, until you stop
 * the derivation or the peer. Several back ends may run the same derivation. A start resumes from a
 * checkpoint, and memory does not grow with the sources.
 *
 * If you call `derive` again with the same peer, `into` and `intoGroups`, as when a module is
 * reloaded, the later call takes those lists over. The earlier derivation pauses if its `rows`
 * differs, and resumes when you stop the later one. Two calls cannot combine two sources in one list,
 * so a call that lacks a source of the earlier one throws `ERR_USAGE`.
 *
 * @example const derivation = derive(peer, { from: items, into: likes, rows: item => (item.done ? [] : [{ value: item.title.length }]) })
 */
export function derive<Source, Value, Group = undefined>(
  peer: Peer,
  options: DeriveOptions<Source, Value, Group>
): Derivation {
  const names = ['from', 'fromGroups', 'into', 'intoGroups', 'rows', 'version', 'onError']
  const reader = new OptionReader('derive', options, names)
  const need = (holds: boolean, problem: string): void =>
    holds ? undefined : reader.problem('ERR_OPTIONS', problem)
  for (const name of ['from', 'into']) {
    need(reader.parts(name, ['changes', 'in']) !== undefined, `${name} must be a collection`)
    const scopes = reader.get(`${name}Groups`) ?? []
    need(
      Array.isArray(scopes)
        ? scopes.every(scope => typeof scope === 'string' && scope !== '')
        : reader.parts(`${name}Groups`, ['changes']) !== undefined,
      `${name}Groups must be a collection, or an array of names`
    )
  }
  const onError = reader.get('onError') ?? printDeriveError
  need(typeof reader.get('rows') === 'function', 'rows must be a function')
  need(isVersion(reader.get('version')), 'version must be a text or a number')
  need(typeof onError === 'function', 'onError must be a function')
  reader.finish()
  // The call above throws for the problems so far, so `from` and `into` are collections here.
  need(options.from.list !== options.into.list, 'into must be another collection than from')
  reader.finish()
  // A later call may pause this derivation (see `takeOver` below), and `start` then runs again when
  // it resumes. So the options are copied, in case the caller changes its object meanwhile.
  const own = { ...options }
  const start = (): Derivation =>
    new Deriver(realEnvironment, peer, viewOf(own), onError as typeof printDeriveError)
  const { from, fromGroups, into, intoGroups, rows } = own
  const flow = { from: sideOf(from.list, fromGroups), into: sideOf(into.list, intoGroups) }
  // Of the calls that write the same lists, `takeOver` lets the latest run, and pauses an earlier
  // one whose `rows` or source differs. It compares the lists by their names. `intoGroups` is
  // usually an array of names or a collection, but any object with `changes` is allowed. If such an
  // object has no `list` name, `scopes` is `undefined`. Nothing can then be compared, so the
  // derivation starts without `takeOver`.
  if (flow.into.scopes === undefined) return start()
  // The array has the options that must be identical for two calls to run side by side.
  return takeOver(peer, flow, [rows, from.list, fromGroups], start)
}

/**
 * Describes the lists that a derivation reads or writes, in a form that can be compared between
 * calls. `scopes` is an array of names, or a collection that holds the names. Without `scopes`
 * there is one list, whose scope is written as the empty text.
 */
function sideOf(
  list: string,
  scopes: readonly string[] | { readonly changes: unknown; readonly list?: string } | undefined
): Side {
  const given = scopes ?? ['']
  return { list, scopes: 'changes' in given ? given.list : given.toSorted() }
}

export function printDeriveError(error: unknown): void {
  // oxlint-disable-next-line no-console -- A row that nobody is told of would stay missing unseen.
  console.error('dynamesh: derive:', error)
}
