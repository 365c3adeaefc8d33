/**
 * Client-side validation: builds the options with which a model's collection is opened, so that it
 * checks each write when it is called, against the schema and against the *limits* of the user's
 * role.
 *
 * A limit may have a condition, `if`, on the values before and after a write. Say that it allows
 * draft to sent, and sent to paid, but not draft to paid. Ada makes both allowed edits offline. Her
 * outbox normally coalesces the unsent edits of an entry, but the server would then see draft to
 * paid, and refuse it. So the check returns `writeStep` for the second edit. That marks it as the
 * beginning of a new *step*, which is sent as a write of its own (`steps.ts`).
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type { CollectionOptions, EntryWrite } from '../../store/api/collections.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import type { Schema } from '../../store/crdt/schema.ts'
import { writeStep } from '../../store/support/write-step.ts'
import { foreignFilesIn } from './file-owners.ts'
import { teamOfName } from './ids.ts'
import type { CheckedCollection, CheckedModel, Limits, PageUser } from './checked-model.ts'
import {
  permissionErrorOf,
  writeToValidate,
  schemaErrorOf,
  type WriteToValidate
} from './validate.ts'
import { conditionErrorOf, type Who } from './limits.ts'
import { EditSteps, type StepEdit } from './steps.ts'
import { isAsynchronyError } from './run-schema.ts'

/**
 * Returns the user of a page, and her device. In a back end or a command there is no user, so it
 * returns `undefined`, and no role's limits apply.
 */
type Writer = () => (PageUser & { readonly peerId: string }) | undefined

export function optionsOf(
  collection: CheckedCollection,
  writer?: Writer,
  collections: CheckedModel['collections'] = new Map()
): CollectionOptions<unknown> | undefined {
  const { name, options, schema } = collection
  const rejection = (reason: string, cause?: unknown): StoreError =>
    new StoreError('ERR_REJECTED', `Nothing was written to ${name}. ${reason}`, {
      details: { reason },
      cause
    })
  const steps = new EditSteps()
  const check = (write: EntryWrite): typeof writeStep | undefined => {
    let verdict: Verdict
    try {
      verdict = verdictOn(collection, write, writer?.(), steps, collections)
    } catch (cause) {
      throw rejection(
        isAsynchronyError(cause) ? cause.message : 'The rule for this change has failed.',
        cause
      )
    }
    if (typeof verdict === 'string') throw rejection(verdict)
    return verdict
  }
  // A collection with a codec gets the schema itself, since nothing else says what its values are.
  // One with a data type gets it as *advisory*: a read then reports an entry's `issues`, and it is
  // `check` that refuses a write. That lets a user still edit an entry which is older than the
  // schema, and breaks it.
  const advisory: Schema | undefined = schema && {
    '~standard': schema['~standard'],
    isAdvisory: true
  }
  return options && { ...options, schema: options.of === undefined ? schema : advisory, check }
}

/**
 * The reason why a write is refused, or `writeStep` for an allowed write that begins a step, or
 * `undefined` for any other.
 */
type Verdict = string | typeof writeStep | undefined

function verdictOn(
  collection: CheckedCollection,
  { list, id, siblings, value, expiresAt, deleted }: EntryWrite,
  page: ReturnType<Writer>,
  steps: EditSteps,
  collections: CheckedModel['collections']
): Verdict {
  const written = unsentSiblingOf(value)
  // `keptExpiryMs` is 0 for an entry that never expires.
  const oldExpiresAt = keptExpiryMs(siblings ?? []) || Infinity
  const write = writeToValidate({
    before: siblings ?? [],
    after: [written],
    written,
    collection,
    id,
    peerId: page?.peerId ?? '',
    deleted: () => {
      const bytes = deleted?.()
      return bytes && [unsentSiblingOf(bytes)]
    },
    foreignFilesIn: each =>
      checksFiles(collection, siblings, page) ? foreignFilesIn(collections, list, each) : [],
    setsExpiry: (expiresAt ?? Infinity) < oldExpiresAt
  })
  const schemaError = schemaErrorOf(write)
  if (schemaError !== undefined) return schemaError
  // Without a page's user, as in a back end or on a device that only calls `collectionsOf`, the
  // role and its condition are unknown. So if any role has a condition, every edit begins a step,
  // which is always safe.
  if (page === undefined) return hasCondition(collection) ? writeStep : undefined
  const role = collection.audience === 'team' ? page.roleIn(teamOfName(list) ?? '') : undefined
  const limits = collection.limits.get(role)
  const who = { user: page.user, role }
  if (limits === undefined) return undefined
  // In a collection with a codec, a put has only a causal context, and not the siblings that it
  // replaces. So only the server can tell whether it is an add or an edit.
  const isCodecPut = siblings === undefined && value !== undefined
  const permissionError = isCodecPut ? undefined : permissionErrorOf(write, limits, who)
  if (permissionError !== undefined || limits.if === undefined) return permissionError
  // `known` is `undefined` if the page does not know the value before the write. That differs from
  // `{ before: undefined }`, which says that the entry had no value.
  const known = siblings && { before: write.effect?.before() }
  const edit = { ...stepEditOf(write, limits, who), known }
  return steps.begins(JSON.stringify([list, id]), edit) ? writeStep : undefined
}

/**
 * Without `siblings`, only the server can tell whether a reference is new. And a back end may show a
 * team's photo in a user's list or a public one, as a derived list does.
 */
const checksFiles = (
  { audience }: CheckedCollection,
  siblings: EntryWrite['siblings'],
  page: ReturnType<Writer>
): boolean => siblings !== undefined && (page !== undefined || audience === 'team')

function stepEditOf(
  { id, effect, written }: WriteToValidate,
  limits: Limits,
  who: Who
): Omit<StepEdit, 'known'> {
  const after = effect?.after()
  const isAllowedFrom = (before: unknown): boolean => {
    if ((before ?? after) === undefined) return true
    try {
      return !conditionErrorOf(limits, { ...who, id, before, after })
    } catch {
      // This change is only hypothetical, so a rule that throws for it does not refuse the user's
      // write.
      return false
    }
  }
  return { after, bytes: written.value?.length ?? 0, isAllowedFrom }
}

function hasCondition({ limits }: CheckedCollection): boolean {
  return [...limits.values()].some(each => each.if !== undefined)
}

function unsentSiblingOf(value: Uint8Array | undefined): SiblingInfo {
  const unknown = { text: undefined, writer: undefined, expiresAt: undefined }
  return {
    ...unknown,
    value,
    writerReplica: '',
    wallTimeMs: 0,
    hybridTime: 0,
    requestId: '',
    dot: ''
  }
}
