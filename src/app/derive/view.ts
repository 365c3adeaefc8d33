/**
 * The definition of a materialized view, which is a collection that a back end computes from
 * another. For example, it may copy each task into a list of its assignee.
 *
 * The app's function `rows` maps each input entry (a *source*) to output entries (*rows*), at most
 * one for each output list (a *target*). A row's id encodes its source, so either can be found from
 * the other.
 *
 * A *scope* is one list of a collection, such as a team's. A collection's *own list* is the one
 * outside all scopes. A *subscope* is a list nested in a scope, as in
 * `visits.in('firm').in('2027-03')`.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { kindOf } from '../../store/support/text.ts'
import { digestOf } from './digest.ts'
import { Unreadable } from './reads.ts'
import type { DerivedRow, DeriveOptions, ScopeNames, Lists } from './types.ts'

/** The scope that stands for a collection's own list. */
export const ownList = ''

/** A list of sources: its scope, and then its subscopes, as in `['firm', '2027-03']`. */
export type SourcePath = readonly [scope: string, ...subscopes: string[]]

/**
 * The options of `derive`, where `fromGroups` and `intoGroups` say which scopes are read and
 * written. The fields from `keepsScope` on are set only for a view that is declared with a model
 * (`declared.ts`).
 */
export interface View {
  readonly from: Lists<unknown>
  readonly fromGroups?: ScopeNames | undefined
  readonly into: Lists<unknown>
  readonly intoGroups?: ScopeNames | undefined
  readonly version?: string | number | undefined
  rows(
    source: unknown,
    entry: unknown,
    id: string,
    path: SourcePath
  ): readonly DerivedRow<unknown>[]
  /**
   * The source text of the app's function, for detecting that a deploy has changed the view. A
   * different text proves a change. An equal text proves nothing, because the function may call
   * others that have changed.
   */
  readonly code: string
  /** True if each row lies in the scope of its source. */
  readonly keepsScope?: boolean
  /** Lists the scopes of `into` that exist. If a view has this function, it may write any scope. */
  readonly listTargets?: ((signal: AbortSignal) => AsyncIterable<string>) | undefined
  /** Lists the subscopes of `from`. If a view has this function, their sources get rows too. */
  readonly listSubscopes?: ((signal: AbortSignal) => AsyncIterable<SourcePath>) | undefined
  /** True if each row's id begins with its source's path, also that of the own list. */
  readonly namesAllPaths?: boolean
  /**
   * True if writing a row can run a *hook*, the app's trigger after a write. Such a hook may write
   * a source again, which would loop for ever. So each write counts the hooks that have led to it,
   * and a row inherits that count from its source (`hook-depth.ts`).
   */
  readonly tracesHooks?: boolean
}

/** Where the source of a row lies. */
export interface Origin {
  readonly path: SourcePath
  readonly id: string
}

/** The rows of one source, by the scope of their target, and the error if computing them failed. */
export interface Rows {
  readonly byScope: ReadonlyMap<string, unknown>
  readonly failure?: { readonly error: unknown }
}

const noRows: Rows = { byScope: new Map() }

export const isVersion = (given: unknown): boolean =>
  given === undefined || typeof given === 'string' || Number.isFinite(given)

export function viewOf<Source, Value, Group>(options: DeriveOptions<Source, Value, Group>): View {
  const { from, fromGroups, into, intoGroups, version, rows } = options
  return {
    from,
    fromGroups,
    into,
    intoGroups,
    version,
    code: String(rows),
    rows: (source, entry, id, [scope]) =>
      rows(source as Source, entry as Group, { id, group: scope === ownList ? undefined : scope })
  }
}

export const hasTargetScopes = (view: View): boolean =>
  view.intoGroups !== undefined || view.listTargets !== undefined

/** False if the rows of the own list have the bare ids of their sources. */
const hasPrefixes = (view: View): boolean =>
  view.fromGroups !== undefined || view.namesAllPaths === true

export const targetList = ({ into }: View, scope: string): Lists<unknown> =>
  scope === ownList ? into : into.in(scope)

export function sourceList({ from }: View, [scope, ...subscopes]: SourcePath): Lists<unknown> {
  return subscopes.reduce((list, name) => list.in(name), scope === ownList ? from : from.in(scope))
}

/** The id of a row is this prefix, such as `firm:` or `firm/2027-03:`, and the id of its source. */
export function prefixOf(view: View, path: SourcePath): string {
  return prefixOfPath(path, hasPrefixes(view))
}

/**
 * Where the rows of the own list have bare ids, this begins the id of a subscope's row, as in
 * `@subgroup/2027-03:ID`. The path alone would not do, because `/wiki/Talk:Home` may be a bare id.
 */
const subscopeMark = '@subgroup'

export function prefixOfPath(path: SourcePath, namesOwnList: boolean): string {
  const prefix = `${path.map(encodeURIComponent).join('/')}:`
  if (namesOwnList) return prefix
  return path.length > 1 ? subscopeMark + prefix : ''
}

/** Parses a row's id. Returns `undefined` if the id names no source, and such a row is deleted. */
export function originOf(view: View, rowId: string): Origin | undefined {
  const prefix = rowId.slice(0, rowId.indexOf(':') + 1)
  const path = pathIn(view, prefix)
  if (path !== undefined) return { path, id: rowId.slice(prefix.length) }
  return hasPrefixes(view) ? undefined : { path: [ownList], id: rowId }
}

/** The path whose rows have this prefix, if the view reads such a list. */
function pathIn(view: View, prefix: string): SourcePath | undefined {
  const names = prefix.slice(hasPrefixes(view) ? 0 : subscopeMark.length, -1)
  try {
    const [scope = '', ...subscopes] = names.split('/').map(decodeURIComponent)
    const isRead =
      (subscopes.length === 0 || view.listSubscopes !== undefined) &&
      (hasPrefixes(view) || scope === ownList)
    const path: SourcePath = [scope, ...subscopes]
    return isRead && prefixOf(view, path) === prefix ? path : undefined
  } catch {
    return undefined
  }
}

/**
 * A digest of which lists the view reads and writes. A *checkpoint* stores how far the view has
 * read its lists, so that it can resume after a restart. Those positions are valid only for a view
 * with the same digest.
 */
export function layoutOf(view: View): string {
  // Scopes are given as an array of names, or as a collection with an entry for each scope. For a
  // collection, the digest takes only the name of its list.
  const scopes = [view.fromGroups, view.intoGroups].map((given): unknown =>
    given !== undefined && 'changes' in given ? Reflect.get(given, 'list') : given?.toSorted()
  )
  const shape = [hasPrefixes(view), hasTargetScopes(view), view.keepsScope, view.namesAllPaths]
  return digestOf([view.from.list, scopes, shape])
}

/**
 * Computes the rows of a source with the app's `rows`. If `fromGroups` is a collection, such as one
 * of all teams, `entry` is its entry for the source's scope. `Unreadable` stands for a stored value
 * that cannot be decoded.
 *
 * If the source is unreadable or `rows` throws, the source has no rows, so its old ones are
 * deleted. Keeping them could show a user data that she may no longer see.
 */
export function rowsOf(view: View, origin: Origin, source: unknown, entry: unknown): Rows {
  if (source instanceof Unreadable) return { ...noRows, failure: source }
  if (source === undefined || entry instanceof Unreadable) return noRows
  try {
    return checkedRows(view, origin, view.rows(source, entry, origin.id, origin.path))
  } catch (error) {
    return { ...noRows, failure: { error } }
  }
}

function checkedRows(view: View, origin: Origin, given: readonly DerivedRow<unknown>[]): Rows {
  const isArray: boolean = Array.isArray(given)
  if (!isArray) throw wrongRows(view, origin, kindOf(given))
  const byScope = new Map(given.map(({ group: scope = ownList, value }) => [scope, value]))
  const isValidScope = (scope: unknown): boolean =>
    typeof scope === 'string' && (scope !== ownList) === hasTargetScopes(view)
  if (byScope.size < given.length) throw wrongRows(view, origin, 'two rows for one group')
  if (![...byScope.keys()].every(isValidScope))
    throw wrongRows(view, origin, 'a row with a wrong group')
  for (const [scope, value] of byScope) if (value === undefined) byScope.delete(scope)
  if (byScope.size === given.length) return { byScope }
  return { byScope, failure: { error: wrongRows(view, origin, 'a row without a value') } }
}

function wrongRows(view: View, { path, id }: Origin, what: string): StoreError {
  const { list } = sourceList(view, path)
  return new StoreError(
    'ERR_OPTIONS',
    `For the source ${JSON.stringify(id)} of ${JSON.stringify(list)}, rows has ` +
      `returned ${what}. It must return an array with at most one row for each group. A row has ` +
      'a value, and names its group only if there are intoGroups.',
    { details: { source: { list, id } } }
  )
}
