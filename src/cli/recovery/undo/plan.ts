/**
 * Plans `dynamesh undo`: compares a backup with what the cluster has now, and lists the
 * compensating writes, which `apply.ts` makes. Each write has the causal context of this
 * comparison. So if Ada edits an entry between the plan and the write, her edit is merged, and not
 * overwritten.
 *
 * A shared Yjs *document* is a key and a *log*, which is a list of its edits. An undo brings back a
 * document that was deleted, and leaves one that still exists as it is.
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { restoredKey } from '../../../store/support/restore-mark.ts'
import { reservedKeys, reservedNameOf } from '../../../app/keys/reserved-keys.ts'
import { equalBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { documentOf } from '../../../dynamo/core/document-log.ts'
import { logOf } from '../../../dynamo/core/log-name.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { KeyWrite } from '../../../platforms/nodejs/control/many-keys.ts'
import type { GetOptions } from '../../../store/api/requests.ts'
import type { Conflict } from '../../../store/api/conflicts.ts'
import { allConflicts } from '../../../store/api/losing-values.ts'
import { siblingOf } from '../../../store/api/unstored-sibling.ts'
import { isKeyOfRights } from '../../../app/keys/rights-keys.ts'
import { isSameJson } from '../../../store/crdt/dot-store.ts'
import { keyText } from '../../../store/support/escape.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { Access } from '../../access/access.ts'
import { currentItems, currentKeys, type Current } from '../../data/entries/current-items.ts'
import type { ErasedUsers } from '../../data/entries/erased-users.ts'
import {
  EntryFormat,
  entryNameOf,
  valuesOf,
  type Siblings
} from '../../data/entries/entry-format.ts'
import type { KeyFormats } from '../../data/entries/key-formats.ts'
import { appKindOf } from '../../data/entries/overwrite-guard.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { returningTeam, type ReturningTeam } from './deleted-team.ts'
import { inferredOptions } from './inferred-type.ts'
import type { LostFiles } from './lost-files.ts'
import { lastingValuesOf, listOf, siblingsIn, type SavedData } from './saved-data.ts'

export interface Change {
  readonly key: Uint8Array
  readonly kind: 'bring back' | 'change' | 'delete'
  /** `before` and `after` are values as people read them, or `undefined` where there is none. */
  readonly before: unknown
  readonly after: unknown
  readonly writes: readonly KeyWrite[]
}

export interface Plan {
  readonly changes: Change[]
  /** The edits of the documents that come back. */
  readonly logWrites: KeyWrite[]
  readonly team: ReturningTeam | undefined
  unchanged: number
  /**
   * The number of shared documents that still exist, and are therefore left alone. Undoing their
   * later edits would not last, because each editor that has those edits would send them again.
   */
  documentsLeft: number
  /**
   * The number of deleted entries that do not come back, because they were deleted when their
   * user's account was erased, or by `eraseEntry`.
   */
  erased: number
}

export interface Planning {
  readonly access: Access
  readonly options: GetOptions
  readonly terminal: Terminal
  readonly formats: KeyFormats
  /** The contents of the backup. */
  readonly saved: SavedData
  readonly files: LostFiles
  readonly erased: ErasedUsers
  /** Set if the undo is for a single key. */
  readonly key: Uint8Array | undefined
  readonly team: string | undefined
  /** True for a key that the operator has selected. */
  readonly hasKey: (key: Uint8Array) => boolean
  /** True if only deleted entries come back, and existing ones stay as they are. */
  readonly onlyDeleted: boolean
}

const keysPerRedraw = 100

export async function planUndo(planning: Planning): Promise<Plan> {
  const { access, options, saved, terminal } = planning
  const team =
    planning.team === undefined ? undefined : await returningTeam(planning.team, planning)
  const plan: Plan = { changes: [], logWrites: [], team, unchanged: 0, documentsLeft: 0, erased: 0 }
  const logs = logsIn(saved)
  const logOfKey = (key: Uint8Array) => logs.get(decodeUtf8(logOf(key)))
  let compared = 0
  for await (const now of currentStates(planning, key => logOfKey(key) !== undefined)) {
    mustBeAppData(now.key)
    if (compared++ % keysPerRedraw === 0)
      terminal.redraw(`comparing: ${compared} of about ${saved.records.size} entries`)
    const log = logs.size === 0 ? undefined : logOfKey(now.key)
    const exists = valuesOf(now.siblings).length > 0
    if (exists && log !== undefined) {
      plan.documentsLeft++
      continue
    }
    if (exists && planning.onlyDeleted) continue
    if (await isErased(planning, now.key, exists)) {
      plan.erased++
      continue
    }
    const change = await changeOf(planning, now)
    if (change === undefined) {
      if (exists) plan.unchanged++
      continue
    }
    plan.changes.push(change)
    // A shared document that comes back also gets the missing edits of its log back.
    for await (const item of currentKeys(access, log ?? [], options))
      if (valuesOf(item.siblings).length === 0)
        plan.logWrites.push(...((await changeOf(planning, item))?.writes ?? []))
  }
  return plan
}

/**
 * Refuses the keys of memberships and devices. An old member list of a team would readmit a member
 * who has been removed since. An old list of a user's devices would lack the newer ones, whose
 * tickets could then not be revoked.
 */
function mustBeAppData(key: Uint8Array): void {
  const name = reservedNameOf(key) ?? ''
  if (isKeyOfRights(key) || name.startsWith(reservedKeys.devices) || name === restoredKey)
    throw usageError(
      "An undo does not change members, invitations, tickets or erased users. Use the app's calls for that, or --team for a team that was deleted. Nothing was changed."
    )
}

/** The keys of the edits of shared documents, by their lists. */
function logsIn(saved: SavedData): ReadonlyMap<string | undefined, readonly Uint8Array[]> {
  const logs = new Map<string | undefined, Uint8Array[]>()
  for (const { key } of saved.records.values()) {
    if (documentOf(key) === undefined) continue
    const log = logs.get(listOf(key)) ?? []
    logs.set(listOf(key), log)
    log.push(key)
  }
  return logs
}

/** True if the backup has a value for this key that was erased since. */
async function isErased(
  { saved, erased }: Planning,
  key: Uint8Array,
  exists: boolean
): Promise<boolean> {
  const record = saved.records.get(toMapKey(key))?.record
  if (record === undefined || valuesOf(siblingsIn(record)).length === 0) return false
  // A new entry may have the id of an erased one. A backup from after the erasure has that new
  // entry, which may come back. One from before must not overwrite it with the erased value.
  const [erasedAtMs = -Infinity] = await erased.entriesErasedAtMs([key])
  if (erasedAtMs >= saved.takenAtMs) return true
  return !exists && (await erased.had([key])).includes(true)
}

/**
 * Yields the present state of each key to compare. Those are the selected keys of the backup, and
 * the keys that have been added to its lists since. The lists are scanned first. The backup's keys
 * that no scan has shown (`unvisited`) are then read by name.
 */
async function* currentStates(
  { access, options, saved, key, hasKey }: Planning,
  isDocument: (key: Uint8Array) => boolean
): AsyncIterable<Current> {
  if (key !== undefined) {
    yield* currentKeys(access, [key], options)
    return
  }
  const unvisited = new Map(saved.records)
  for (const list of saved.wholeLists)
    for await (const now of currentItems(access, list, options)) {
      if (!hasKey(now.key) || documentOf(now.key) !== undefined) continue
      const isInBackup = unvisited.delete(toMapKey(now.key))
      if (!isInBackup) saved.reserveMemory(valuesOf(now.siblings)[0]?.length ?? 0)
      yield now
    }
  // A plain key is compared only if it is a shared document. An item of a list is compared unless
  // it is an edit in a document's log, which `planUndo` handles together with that document.
  const isCompared = (one: Uint8Array): boolean =>
    partsOf(one) === undefined ? isDocument(one) : documentOf(one) === undefined
  const keys = [...unvisited.values()]
    .map(copy => copy.key)
    .filter(hasKey)
    .filter(isCompared)
  yield* currentKeys(access, keys, options)
}

/**
 * The change that brings one key back to the backup, or `undefined` if it needs none. `wanted` has
 * the backup's values that have not expired, and `present` the key's values now.
 */
async function changeOf(planning: Planning, now: Current): Promise<Change | undefined> {
  const { key, context } = now
  const record = planning.saved.records.get(toMapKey(key))?.record
  const backedUp = record === undefined ? [] : siblingsIn(record)
  const wanted = lastingValuesOf(backedUp)
  const present = valuesOf(now.siblings)
  const hasNoValueOnEitherSide = wanted.length === 0 && present.length === 0
  const hasExpiredInBackup = wanted.length === 0 && valuesOf(backedUp).length > 0
  if (hasNoValueOnEitherSide || hasExpiredInBackup) return undefined
  const format = formatOf(planning, key, backedUp, now.siblings)
  const before = planning.formats.shown(key, now.siblings, format)
  if (wanted.length === 0) {
    const writes = [{ key, context, value: undefined }]
    return { key, kind: 'delete', before, after: undefined, writes }
  }
  const saved = planning.formats.shown(key, backedUp, format)
  // The path of a deleted file can never be used again, so such a file comes back under a new path
  // (`lost-files.ts`). `moves` maps the old paths to the new ones.
  const conflicts = allConflicts(format?.read(backedUp).conflicts)
  const moves = await planning.files.movesIn([saved, ...conflicts.map(({ value }) => value)])
  if (moves.size === 0 && areSame(wanted, present)) return undefined
  if (format === undefined) mustLastAsBytes(key, wanted, present)
  const moved = (value: unknown): unknown =>
    moves.size === 0 ? value : JSON.parse(withMovedPaths(JSON.stringify(value), moves))
  const after = moved(saved)
  // An entry with a data type (a CRDT) goes through `editedBack`, and so does an entry with a codec
  // if its files have moved. Any other key gets the backup's bytes.
  const needsEdit = format !== undefined && (format.type !== undefined || moves.size > 0)
  const values = needsEdit
    ? editedBack(format, backedUp, now.siblings, { value: after, conflicts, moved })
    : plainValues(backedUp, moves)
  if (values.length === 0 || areSame(values, present)) return undefined
  const expiresAt = keptExpiryMs(backedUp) || undefined
  const writes = values.map(value => ({ key, context, value, expiresAt }))
  return { key, kind: present.length === 0 ? 'bring back' : 'change', before, after, writes }
}

/**
 * Finds the entry's format, from the model or by inference. Returns `undefined` if only the bytes
 * of the backup can be put back.
 */
function formatOf(
  { formats }: Planning,
  key: Uint8Array,
  backedUp: Siblings,
  now: Siblings
): EntryFormat | undefined {
  const name = entryNameOf(key)
  if (name === undefined) return undefined
  const format = formats.of(key)
  const { error, issues } = format?.read(backedUp) ?? {}
  // The backup may be older than the app's schema, and break it (`issues`). Its value must come
  // back all the same, so the schema is then not checked.
  if (format !== undefined && error === undefined) return issues ? format.unchecked() : format
  const inferred = inferredOptions(valuesOf([...backedUp, ...now]))
  return inferred && new EntryFormat(inferred, formats.clusterNames, name)
}

/**
 * Refuses to put the backup's bytes over an entry whose format is unknown, because that would not
 * last (see `editedBack`). The bytes do for a key that is deleted, or has only plain values.
 */
function mustLastAsBytes(
  key: Uint8Array,
  wanted: readonly Uint8Array[],
  present: readonly Uint8Array[]
): void {
  const isEntry = (value: Uint8Array): boolean => {
    const kind = appKindOf(value)
    return kind === 'entry' || kind === 'encrypted'
  }
  if (wanted.some(isEntry) && present.some(isEntry))
    throw usageError(
      `${keyText(key)} is encrypted, or its format has changed since the backup. Without its type the undo would not last, since a device's next edit would bring the mistake back. Give a --model that reads the backup's entry, with its keys if it is encrypted, or add --only-deleted. Nothing was changed.`
    )
}

/** What an entry had in the backup. */
interface Wanted {
  readonly value: unknown
  readonly conflicts: readonly Conflict[]
  /** Gives the files of a value the paths under which they come back. */
  readonly moved: (value: unknown) => unknown
}

/**
 * Returns the bytes that bring an entry back to `value`.
 *
 * An entry that exists gets a new edit that sets the old value. Putting the backup's own bytes back
 * would not last. Say that Ada has changed an amount from 80 to 800 by mistake, and Ben's phone
 * goes offline with that state. The operator undoes the mistake. Ben then edits another field, and
 * his write carries Ada's 800 along. In the merge, the backup's 80 would be the older edit, and
 * lose. A new edit is newer than Ada's, and wins.
 *
 * A deleted entry gets the backup's own bytes instead. A new edit would have to count its counters
 * up from zero, say to 5. Ben's copy still has the original 5, and the merge would add the two up
 * to 10.
 *
 * The entry also gets back the conflicts that it had in the backup.
 */
function editedBack(
  format: EntryFormat,
  backedUp: Siblings,
  now: Siblings,
  { value, conflicts, moved }: Wanted
): readonly Uint8Array[] {
  const readable = now.filter(
    sibling => sibling.value !== undefined && format.read([sibling]).error === undefined
  )
  // `base` is the state on which the edit is made: the entry's present readable values, or the
  // backup's if it has none.
  const base = readable.length === 0 ? backedUp : readable
  const areAllReadable = readable.length > 0 && readable.length === valuesOf(now).length
  try {
    // `edit` gives no bytes if `base` has the wanted value already. If `base` is all that the key
    // has now, nothing needs writing. Otherwise the key is deleted or has unreadable siblings, so
    // `base` itself is merged and written.
    let bytes = format.edit(base, value) ?? (areAllReadable ? undefined : format.merge(base))
    const state = (): Siblings => (bytes === undefined ? base : [siblingOf(bytes)])
    // A conflict's losing value may name a file that comes back under a new path. Such a conflict
    // is taken out, and added again below with the new path.
    const dangling = allConflicts(format.read(state()).conflicts).filter(
      each => !isSameJson(moved(each.value), each.value)
    )
    if (dangling.length > 0) bytes = format.withoutConflicts(state(), dangling)
    const losers = [...conflicts, ...dangling].map(each => ({ ...each, value: moved(each.value) }))
    bytes = format.withConflicts(state(), losers) ?? bytes
    return bytes === undefined ? [] : [bytes]
  } catch {
    // The edit would be too large, the siblings cannot be read together, or the app's codec throws.
    return valuesOf(backedUp)
  }
}

/**
 * Returns the backup's values, the oldest first, so that the newest value is again written last.
 */
function plainValues(
  backedUp: Siblings,
  moves: ReadonlyMap<string, string>
): readonly Uint8Array[] {
  return valuesOf(backedUp.toSorted((one, other) => one.hybridTime - other.hybridTime)).map(
    value => {
      const text = moves.size === 0 ? undefined : decodeUtf8(value)
      return text === undefined ? value : utf8(withMovedPaths(text, moves))
    }
  )
}

const withMovedPaths = (text: string, moves: ReadonlyMap<string, string>): string =>
  [...moves].reduce((result, [from, to]) => result.replaceAll(from, to), text)

const areSame = (some: readonly Uint8Array[], others: readonly Uint8Array[]): boolean =>
  some.length === others.length && some.every(one => others.some(other => equalBytes(one, other)))
