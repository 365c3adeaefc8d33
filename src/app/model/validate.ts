/**
 * Validates a write against the app's model. A page does that at the call (`entry-check.ts`), and
 * the server does it again (`../validation/`). There are three checks:
 *
 * - `unknownSchemaOf`: the write needs a later model than this one.
 * - `schemaErrorOf`: the write breaks its collection's type, schema or size limit, or adds a
 *   reference to a file of another team or user.
 * - `permissionErrorOf`: the write exceeds the *limits* of its writer's role, which say whether she
 *   may add, edit and delete, in which fields, and on which condition `if`.
 *
 * Each returns a message for the user, or `undefined` if the write passes, and throws what the
 * app's own functions throw. *Siblings* are an entry's concurrent values, and a write's *effect* is
 * the decoded entry before and after it. After concurrent edits of a field, one value wins, and the
 * entry keeps the *losing* values as conflicts, until a write *dismisses* them.
 *
 * A *misfit* is a place in a written value that does not match the collection's data type. It
 * `isUnknown` if the type lacks that field altogether. A field is *dropped* if an earlier model had
 * it and this one does not, and old tabs may still write it. An entry has the `version` that its
 * collection had when it was written, and the app's function `upgrade` converts older ones when
 * they are read.
 */
import type { DataType } from '../../store/api/data-types.ts'
import { differsIn, effectOf } from '../../store/peer/collections/write-effect.ts'
import type { EntryChange, WriteEffect } from '../../store/api/write-effect.ts'
import { isSameData } from '../../store/support/same-data.ts'
import type { CheckedCollection, EarlierField, FieldSet, Limits } from './checked-model.ts'
import { defaultsOf, hasField, conditionErrorOf, type Who } from './limits.ts'
import { issueAddedBy } from './schema-issues.ts'

export interface WriteToValidate extends EntryChange {
  readonly collection: CheckedCollection
  readonly id: string
  readonly peerId: string
  /** True if the write gives the entry a time of expiry where it had none, or an earlier one. */
  readonly setsExpiry: boolean
  /** The fields that the collection had in earlier models. Only a server knows them. */
  readonly earlier?: readonly EarlierField[] | undefined
  /** What this writer has last deleted under the key, if that is known. */
  readonly deleted?: (() => EntryChange['before'] | undefined) | undefined
  /** Finds the files of other teams and users in a value. */
  readonly foreignFilesIn?: (value: unknown) => readonly string[]
  /** `undefined` where the bytes say nothing: for encrypted entries and shared text. */
  readonly effect: WriteEffect | undefined
}

export function writeToValidate(write: Omit<WriteToValidate, 'effect'>): WriteToValidate {
  const { options, encrypted } = write.collection
  return { ...write, effect: options && !encrypted ? effectOf(options, write) : undefined }
}

const labelOf = (path: readonly string[]): string =>
  path.length === 0 ? 'The value' : `The field ${path.join('.').slice(0, 80)}`

/**
 * Returns the reason why only a later model can validate the write, if that is so. A page of the
 * next deploy may have made it.
 */
export function unknownSchemaOf({
  collection,
  written,
  effect,
  earlier = []
}: Pick<WriteToValidate, 'collection' | 'written' | 'effect' | 'earlier'>): string | undefined {
  if (written.value === undefined || effect?.isReadable() !== true) return undefined
  const version = collection.options?.version ?? 1
  if (effect.version() > version)
    return `The entry has version ${effect.version()}, and the server's model has ${version}.`
  // An entry of an earlier version needs no later model. It may differ from today's type only
  // because that version's fields were different.
  if (effect.version() < version) return undefined
  const isDropped = (name = ''): boolean =>
    collection.dropped.has(name) || earlier.some(({ path }) => path.at(-1) === name)
  const unknown = effect
    .misfits()
    .find(({ isUnknown, path }) => isUnknown && !isDropped(path.at(-1)))
  return unknown && `${labelOf(unknown.path)} is not in the server's model.`
}

/**
 * The validation error of a write that breaks its collection's type, schema or size limit. Only the
 * faults that the write adds count. If an entry is malformed already, a write may leave the
 * malformed fields as they are, and the undo of a delete may bring them back. `onOldIssue` is
 * called if a value breaks the schema only by such earlier faults.
 */
export function schemaErrorOf(write: WriteToValidate, onOldIssue?: () => void): string | undefined {
  const faultOf = (each: WriteToValidate): string | undefined =>
    addedFaultOf(each, onOldIssue) ?? foreignFileErrorOf(each)
  const error = faultOf(write)
  const isAdd = write.before.every(({ value }) => value === undefined)
  // A refused add may be the undo of a delete. It is then checked again, as an edit of the deleted
  // value.
  const before = error !== undefined && isAdd ? write.deleted?.() : undefined
  return before ? faultOf(writeToValidate({ ...write, before })) : error
}

/**
 * Ben puts the reference of a photo in Ada's other team into a card that they share. Her "Remove
 * photo" would then delete that photo, and a hook would mail it to him. So no write may add such a
 * reference. One that the entry has already may stay.
 */
function foreignFileErrorOf({
  foreignFilesIn,
  written,
  effect
}: WriteToValidate): string | undefined {
  if (foreignFilesIn === undefined || written.value === undefined || effect === undefined)
    return undefined
  const isNew = (path: string): boolean =>
    !foreignFilesIn([effect.before(), effect.dismissed()]).includes(path)
  return foreignFilesIn(effect.valuesToFit()).some(isNew)
    ? 'The file belongs to another team or user. Store a copy, from files.copy(file, list).'
    : undefined
}

/** Returns the message for a fault of type, size or schema that this write adds to the entry. */
function addedFaultOf(
  { collection, before, written, effect }: WriteToValidate,
  onOldIssue?: () => void
): string | undefined {
  const { bytesMax } = collection
  // Deleting only some siblings uncovers values in the others, and those must fit the schema too.
  if (written.value === undefined)
    return leavesOtherValue(effect) ? newIssueMessageOf(collection, effect) : undefined
  if (effect?.isReadable() === false) return 'The value is not of the type of its collection.'
  const bytes = effect?.bytesBeyond(bytesMax) ?? written.value.length
  // An entry that is too large already may stay so.
  const wasAsLarge = (): boolean =>
    (effect?.bytesBefore() ?? Infinity) > bytesMax &&
    before.some(({ value }) => (value?.length ?? 0) >= bytes)
  if (bytes > bytesMax && !wasAsLarge())
    return `The entry would have ${bytes} bytes, and may have ${bytesMax}.`
  if (effect === undefined) return undefined
  const typeError = effect.misfits().find(({ isUnknown }) => !isUnknown)
  if (typeError !== undefined) return `${labelOf(typeError.path)} does not fit its type.`
  return newIssueMessageOf(collection, effect, onOldIssue)
}

/** True if a delete removes only some siblings, so that the entry stays, with other values. */
const leavesOtherValue = (effect: WriteEffect | undefined): effect is WriteEffect =>
  effect?.after() !== undefined &&
  (!isSameData(effect.before(), effect.after()) ||
    effect.losers().length + effect.dismissed().length > 0)

function newIssueMessageOf(
  collection: CheckedCollection,
  effect: WriteEffect,
  onOldIssue?: () => void
): string | undefined {
  const issue = issueAddedBy(collection, effect, onOldIssue)
  return (
    issue && (issue.path.length === 0 ? issue.message : `${labelOf(issue.path)}: ${issue.message}`)
  )
}

/**
 * The error for a forbidden add. If Ben edits a job offline while Ada deletes or moves it, his write
 * arrives as an add, which needs its own explanation.
 */
const addForbiddenError = ({ before }: WriteToValidate): string =>
  before.length === 0
    ? 'You may not add an entry here.'
    : `This entry has been ${before.some(({ isMove }) => isMove) ? 'moved' : 'deleted'}, and you may not add it again.`

/**
 * Returns the first field outside `fields` that the write changes. It compares with `defaults` if
 * they are given, and otherwise with the entry before the write.
 */
function forbiddenFieldOf(
  effect: WriteEffect | undefined,
  fields: FieldSet,
  defaults?: unknown
): string | undefined {
  if (fields === true || effect === undefined) return undefined
  const before = defaults ?? effect.before()
  const after = effect.after()
  const readOnly = Object.keys(after as object).filter(name => !fields.has(name))
  const changed = readOnly.filter(name => differsIn(name, before, after))
  const [firstChanged] = changed

  // A read-only field has changed, which is forbidden, with one exception. Ben's old tab writes the
  // entry in its old version (the *original*), and sets the status. The app's `upgrade` then fills
  // a read-only field from that status. That change is the app's and not Ben's. So it is allowed if
  // Ben has left the read-only fields of the original alone, and the field has just the value that
  // `upgrade` gives it, both before and after the write.
  const originalAfter = changed.length === 0 ? undefined : effect.original('after')
  if (originalAfter === undefined) return firstChanged
  const originalBefore = defaults
    ? { ...originalAfter, value: defaults, upgraded: defaults }
    : effect.original('before')
  if (originalBefore?.version !== originalAfter.version) return firstChanged
  if (readOnly.some(name => differsIn(name, originalBefore.value, originalAfter.value)))
    return firstChanged
  const isMadeByUpgrade = (name: string): boolean =>
    !differsIn(name, originalBefore.upgraded, before) &&
    !differsIn(name, originalAfter.upgraded, after)
  return changed.find(name => !isMadeByUpgrade(name))
}

/** Returns the first field outside `fields` in which the write adds or dismisses a conflict. */
function contestedFieldOf(effect: WriteEffect | undefined, fields: FieldSet): string | undefined {
  if (fields === true || effect === undefined) return undefined
  const after = effect.after()
  const others = [...effect.losers(), ...effect.dismissed()]
  return Object.keys(after as object).find(
    name => !fields.has(name) && others.some(other => differsIn(name, after, other))
  )
}

/** A write, decoded for the checks of a role's limits. */
interface LimitedWrite {
  readonly write: WriteToValidate
  readonly limits: Limits
  readonly who: Who
  readonly type: DataType<unknown> | undefined
  readonly exists: boolean
  /** True if the entry exists and cannot be decoded. `before` then has its type's defaults. */
  readonly isUnreadable: boolean
  readonly before: unknown
  readonly after: unknown
}

/**
 * The permission error of a write that its role does not allow. Call {@link schemaErrorOf} first,
 * since this needs a value that can be read.
 */
export function permissionErrorOf(
  write: WriteToValidate,
  limits: Limits,
  who: Who
): string | undefined {
  const { collection, written, effect } = write
  const type = collection.options?.of as DataType<unknown> | undefined
  const exists = write.before.some(({ value }) => value !== undefined)
  const isUnreadable = exists && effect !== undefined && effect.before() === undefined
  const before = isUnreadable ? type && defaultsOf(type) : effect?.before()
  const after = effect?.after()
  const limited = { write, limits, who, type, exists, isUnreadable, before, after }

  if (written.value === undefined) return tombstoneErrorOf(limited)
  if (write.setsExpiry && deleteErrorOf(limited, after) !== undefined)
    return 'You may not let this entry expire.'
  if (!exists) return addErrorOf(limited)
  const error = editErrorOf(limited)
  return error === undefined || isUndoneDelete(limited) ? undefined : error
}

/** Asks the role's condition, the app's function `if`, about a change between two values. */
function askCondition(
  { write, limits, who }: LimitedWrite,
  before: unknown,
  after: unknown
): string | undefined {
  return conditionErrorOf(limits, { ...who, id: write.id, before, after })
}

/**
 * Asks the condition about a write and its conflicts. A losing value that the write adds is judged
 * as if it had won. Ben may dismiss a losing value if he may change the field to that value or from
 * it, because such an edit would end the conflict too.
 */
function conditionErrorOfWrite(limited: LimitedWrite, before: unknown): string | undefined {
  const { write, limits, after } = limited
  if (limits.if === undefined) return undefined
  let error = askCondition(limited, before, after)
  for (const loser of write.effect?.losers() ?? []) error ??= askCondition(limited, before, loser)
  for (const loser of write.effect?.dismissed() ?? [])
    // A result is an error message, so `&&` gives an error only if both changes are forbidden.
    error ??= askCondition(limited, loser, after) && askCondition(limited, before, loser)
  return error
}

/** The error if the role may not delete an entry that has this value. */
function deleteErrorOf(limited: LimitedWrite, value: unknown): string | undefined {
  if (!limited.limits.delete) return 'You may not delete this entry.'
  return askCondition(limited, value, undefined)
}

/** Checks a write without a value, which deletes all of the entry's siblings or only some. */
function tombstoneErrorOf(limited: LimitedWrite): string | undefined {
  const { write, limits, exists, isUnreadable, before } = limited
  const { effect } = write
  // The entry cannot be decoded, and the role may edit but not delete. It may remove the unreadable
  // value all the same. The role's condition is asked as for an edit that changes nothing.
  if (isUnreadable && limits.edit !== undefined && !limits.delete)
    return askCondition(limited, before, before)
  // There is nothing to delete: somebody else has deleted the entry already, or the writer has
  // added and deleted it offline.
  if (limits.delete && !exists) return undefined
  // Ben could hide a value in a sibling, and then delete the other siblings. So a delete that
  // leaves another value is also checked as an edit.
  const isEdit = limits.edit !== undefined && leavesOtherValue(effect)
  const isForbiddenEdit =
    isEdit &&
    (forbiddenFieldOf(effect, limits.edit) ??
      contestedFieldOf(effect, limits.edit) ??
      conditionErrorOfWrite(limited, before))
  const deleteError = deleteErrorOf(limited, before)
  if (deleteError !== undefined) return deleteError
  return isForbiddenEdit ? 'This entry has changed meanwhile.' : undefined
}

function addErrorOf(limited: LimitedWrite): string | undefined {
  const { write, limits, type } = limited
  if (limits.add === undefined) return addForbiddenError(write)
  const field =
    forbiddenFieldOf(write.effect, limits.add, type && defaultsOf(type)) ??
    contestedFieldOf(write.effect, limits.add) ??
    closedEarlierFieldOf(limited)
  if (field !== undefined) return `You may not set the field ${field}.`
  return conditionErrorOfWrite(limited, undefined)
}

/**
 * What earlier models have declared about the top-level field of this stored name, if the type no
 * longer has that field.
 */
const earlierOf = ({ write }: LimitedWrite, name: string): readonly EarlierField[] =>
  write.earlier?.filter(({ path }) => isSameData(path, [name])) ?? []

/**
 * Returns a field that the type no longer has, and that this new entry sets, although none of the
 * earlier models let the role set it.
 */
function closedEarlierFieldOf(limited: LimitedWrite): string | undefined {
  const { write, who } = limited
  // `noAdd` lists the roles that an earlier model did not let set the field. Such a role passes
  // only if the field has just its default, whose stored form is `blank`.
  const isAllowed = (name: string): boolean =>
    write.collection.dropped.has(name) ||
    earlierOf(limited, name).some(
      ({ noAdd, blank }) =>
        noAdd?.includes(who.role ?? '') !== true ||
        write.effect?.leavesOf(name).every(leaf => blank?.includes(leaf))
    )
  const names = write.earlier?.flatMap(({ path }) => (path.length === 1 ? path : []))
  return names?.find(name => !isAllowed(name))
}

function editErrorOf(limited: LimitedWrite): string | undefined {
  const { write, limits, isUnreadable, before, after } = limited
  const { collection, effect } = write
  const { edit } = limits
  if (edit === undefined) return 'You may not change this entry.'
  // An old tab may still write a field that the type no longer has. That is allowed for a role that
  // could edit the field in an earlier model, which is one that `noEdit` does not list. If the
  // model lists the field as `dropped`, every role that may edit may write it.
  const wasOpen = ({ noEdit }: EarlierField): boolean =>
    noEdit?.includes(limited.who.role ?? '') !== true
  const isDropped = (name: string): boolean =>
    (collection.dropped.has(name) || earlierOf(limited, name).some(wasOpen)) &&
    !Object.hasOwn(Object(after) as object, name)
  const isReadOnly = (name: string): boolean => !hasField(edit, name) && !isDropped(name)
  let field = forbiddenFieldOf(effect, edit, isUnreadable ? before : undefined)
  // A role may not add or dismiss a conflict in a read-only field, with one exception. Say that
  // Ben's old tab edits the *original*, the entry in its old version, and the app's `upgrade`
  // computes a read-only field from what he has changed. A conflict in that field may then come
  // from `upgrade`, and not from Ben. So the rule applies only if the write leaves the original as
  // it was, or there is none.
  const contested = contestedFieldOf(effect, edit)
  if (contested !== undefined && isSameData(effect?.original('before'), effect?.original('after')))
    field ??= contested
  // A write must not set a read-only field at all, even to its old value. If Ben sets the address
  // again while Ada has changed it offline, his later time would undo her change.
  if (edit !== true) field ??= effect?.statedFields(write.peerId).find(isReadOnly)
  if (field !== undefined) return `You may not change the field ${field}.`
  // A value of a data type has a causal context, which says which edits of other devices its writer
  // has seen. Say that Ben forges his context, to claim that he has seen Ada's next edit of a
  // read-only field. When her edit arrives, a merge would take it for one that he has removed, and
  // drop it. So a write may not claim edits of others that the stored entry lacks.
  if (effect?.speaksForOthers(write.peerId) === true)
    return 'Your change builds on edits of others that the server does not have.'
  return conditionErrorOfWrite(limited, before)
}

/**
 * True for a write that stands for a delete and its undo, and that the role may make. Say that Ben
 * deletes an entry offline, and undoes that. An outbox that 0.5.0 has stored has both steps as one
 * write, which looks like an edit that sets every field. It is allowed if he may delete the entry
 * and add it.
 */
function isUndoneDelete(limited: LimitedWrite): boolean {
  const { write, before, after } = limited
  if (write.effect === undefined || !isSameData(before, after)) return false
  return (deleteErrorOf(limited, before) ?? addErrorOf(limited)) === undefined
}
