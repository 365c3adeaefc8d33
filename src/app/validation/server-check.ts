/**
 * Server-side validation of each client write against the model's schemas and roles, like
 * Firestore's security rules (`../model/README.md`). A verdict of `undefined` allows the write, and
 * `rejected` refuses it. `deferred` has the client retry, as when its app is newer than the server.
 *
 * The writer is the *holder* of a *ticket*, a signed access token that lists her *grants*, which
 * are permissions on key prefixes (`labels.ts`). A role's *limits* restrict which changes she may
 * make. The app's `login` may add further grants to a ticket. Those belong to no role, so a write
 * that one of them covers has no limits.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { documentOf } from '../../dynamo/core/document-log.ts'
import { entryOfWrite } from '../../dynamo/core/log-keys.ts'
import { forwardingPlacesMax, keyBytesMax, reasonLengthMax } from '../../dynamo/core/limits.ts'
import { isAddressList } from '../../dynamo/core/forwarding-address.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { recordExpiryMs } from '../../dynamo/core/versions/record-expiry.ts'
import type { CheckedWrite, Validator, Verdict } from '../../dynamo/core/write-check.ts'
import { changeOf } from '../../store/peer/collections/write-effect.ts'
import { authorSuffixOf } from '../../store/support/own-id.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { isHistory } from '../keys/history-names.ts'
import type { Access } from '../model/access.ts'
import type { CheckedRules } from '../model/rules.ts'
import type { CheckedCollection, CheckedModel } from '../model/checked-model.ts'
import { foreignFilesIn } from '../model/file-owners.ts'
import { warnOfInvalidEntry } from '../model/invalid-entries.ts'
import {
  permissionErrorOf,
  writeToValidate,
  schemaErrorOf,
  unknownSchemaOf
} from '../model/validate.ts'
import { DeletedFaults } from './deleted-faults.ts'
import type { EarlierFields } from './earlier-fields.ts'
import { holderOf, isGrantedByApp, rolesFor, type Holder } from './labels.ts'

/**
 * No deploy takes longer. A write that still needs a newer model after this time is rejected, so
 * that it stops blocking the device's other writes.
 */
const deployMsMax = 3_600_000
const reportEveryMs = 60_000
/** JSON takes up to six characters for a byte of a key. */
const addressBytesMax = forwardingPlacesMax * (6 * keyBytesMax + 8)

const rejected = (reason: string | undefined): Verdict | undefined =>
  reason === undefined ? undefined : { status: 'rejected', reason }
const deferred = (reason: string): Verdict => ({ status: 'deferred', reason })
const serverIsBehind = deferred("The server's model is older than the app's.")
const roleIsChanging = deferred('Your role is being changed.')
const mustAskOtherServers = deferred('The server has yet to ask the other servers.')
const noLimitedRoles: readonly string[] = []

/** What a server knows beyond its model and the entry. */
interface Memory {
  /** How deleted entries broke their schema, so that undoing such a delete is still allowed. */
  readonly deletedFaults: DeletedFaults
  /** The fields of the app's other models, to tell a dropped field from one of the next deploy. */
  readonly earlier: EarlierFields
}

/**
 * Returns the validator of a model, or `undefined` for the rules of `defineTeams`, which need none.
 * `onError` gets what the app's functions throw, once a minute at most. It must not throw.
 */
export function modelValidatorOf(
  rules: CheckedRules,
  onError: (error: unknown) => void = printFailedRule,
  earlier: EarlierFields = new Map()
): Validator | undefined {
  const { model } = rules
  if (model === undefined) return undefined
  const memory = { deletedFaults: new DeletedFaults(), earlier }
  let reportedMs = -Infinity
  return write => {
    let verdict: Verdict | undefined
    try {
      verdict = verdictOf(rules, model, write, memory)
    } catch (error) {
      if (performance.now() - reportedMs > reportEveryMs) {
        reportedMs = performance.now()
        // The app's handler may write to the store, which is still processing this write.
        queueMicrotask(() => onError(error))
      }
      verdict = rejected('The rule for this change has failed on the server.')
    }
    if (verdict === undefined) return undefined
    // The ticket is from a back end with a later model, which may allow the write.
    if (holderOf(write.grants).revision > model.revision) return serverIsBehind
    return { ...verdict, reason: verdict.reason.slice(0, reasonLengthMax).toWellFormed() }
  }
}

function verdictOf(
  rules: CheckedRules,
  model: CheckedModel,
  checked: CheckedWrite,
  memory: Memory
): Verdict | undefined {
  const { key, grants } = checked
  const [list = key] = partsOf(key) ?? []
  const holder = holderOf(grants)
  const hasAppGrant = isGrantedByApp(holder, key)
  // The collection's name ends at the first colon or slash. It is looked for in the bytes, because
  // the rest of the key need not be valid UTF-8. A grant covers such keys too, so they must not
  // escape the check.
  const nameEnd = toMapKey(list).search(/[:/]|$/)
  const name = textOf(list.subarray(0, nameEnd)) ?? ''
  // Reserved keys are checked first, because a grant of the app's own may cover everything.
  const isServerOnly =
    isHistory(name) ||
    [
      reservedKeys.jobs,
      reservedKeys.derived,
      reservedKeys.modelFields,
      reservedKeys.fileTrash,
      reservedKeys.erasedEntries
    ].some(each => name.startsWith(each))
  if (isServerOnly) return rejected('Only the server writes here.')
  const collection = model.collections.get(name)
  if (collection === undefined) {
    const isFrameworkList = name.startsWith('@')
    if (hasAppGrant || isFrameworkList) return undefined
    return needsLaterModel(checked, `The collection ${name} is not in the server's model.`)
  }
  const scopeSuffix = list.subarray(nameEnd)
  const roles = hasAppGrant
    ? noLimitedRoles
    : rolesOf(rules, collection, rolesFor(grants, scopeSuffix), () => isOwn(key, holder))
  if (roles === undefined)
    return needsLaterModel(checked, "The server's model does not let your role write here.")
  if (isAddressList(toMapKey(list))) return rejected(faultOfAddress(collection, checked, roles))
  const keyFault = faultOfKey(collection, checked)
  return rejected(keyFault) ?? verdictOnEntry(model, collection, checked, roles, memory)
}

/**
 * Checks a *forwarding address*, the note that a moved entry leaves behind to say where it went. It
 * is no entry, so no schema applies. Any role that may delete entries may write one.
 */
function faultOfAddress(
  { limits }: CheckedCollection,
  { written }: CheckedWrite,
  roles: readonly (string | undefined)[]
): string | undefined {
  if (roles.every(role => limits.get(role)?.delete === false))
    return 'You may not delete this entry.'
  const { value, expiresAtMs } = written
  const isAddress =
    value === undefined || (expiresAtMs !== undefined && value.length <= addressBytesMax)
  return isAddress ? undefined : 'The value is no forwarding address.'
}

/**
 * The verdict on a write that only a later model may allow: it waits for as long as a deploy can
 * take.
 */
function needsLaterModel({ ageMs }: CheckedWrite, reason: string): Verdict {
  return { status: ageMs > deployMsMax ? 'rejected' : 'deferred', reason }
}

/**
 * Checks that a key names an entry of the collection. Under any other key, such as that of an edit
 * of shared text (`documentOf`), a value would take space, and no listing of the collection would
 * show it.
 */
function faultOfKey(
  { name, options }: CheckedCollection,
  { key, written }: CheckedWrite
): string | undefined {
  if (written.value === undefined || options === undefined) return undefined
  if (partsOf(key)?.every(part => textOf(part) !== undefined) !== true)
    return 'The id of the entry is empty, too long, or no text.'
  return documentOf(key) && `The collection ${name} has entries, and no shared text.`
}

function verdictOnEntry(
  { collections }: CheckedModel,
  collection: CheckedCollection,
  checked: CheckedWrite,
  roles: readonly (string | undefined)[],
  { deletedFaults, earlier }: Memory
): Verdict | undefined {
  const { key, grants, before, after } = checked
  const limited = roles.flatMap(role => {
    const limits = collection.limits.get(role)
    return limits === undefined ? [] : [{ role, limits }]
  })
  // `mayLag` says that this server may lack writes of the entry, so it must read from the others
  // first. Otherwise a modified client could pick a coordinator that has missed the entry, and pass
  // a forbidden edit off as an add.
  if (limited.length > 0 && checked.mayLag) return mustAskOtherServers
  const list = textOf(partsOf(key)?.[0] ?? key) ?? ''
  const write = writeToValidate({
    ...changeOf(checked),
    collection,
    id: textOf(partsOf(key)?.[1] ?? key) ?? '',
    peerId: checked.client,
    foreignFilesIn: value => foreignFilesIn(collections, list, value),
    earlier: earlier.get(collection.name),
    deleted: () => deletedFaults.of(checked.client, key),
    setsExpiry: (recordExpiryMs(after) ?? Infinity) < (recordExpiryMs(before) ?? Infinity)
  })
  const unknownSchema = unknownSchemaOf(write)
  if (unknownSchema !== undefined) return needsLaterModel(checked, unknownSchema)
  const { user = '' } = holderOf(grants)
  const schemaError = schemaErrorOf(write, () => warnOfInvalidEntry(collection, key))
  if (schemaError !== undefined) return rejected(schemaError)
  const violations = limited.flatMap(
    ({ role, limits }) => permissionErrorOf(write, limits, { user, role }) ?? []
  )
  if (violations.length === 0 && write.written.value === undefined && collection.schema)
    deletedFaults.noteDelete(key, write)
  // While Ben's role is being changed, his ticket has both roles. If only one of them allows the
  // write, it waits for his next ticket, which says which role he has.
  const rolesDisagree = violations.length > 0 && violations.length < roles.length
  return rolesDisagree ? roleIsChanging : rejected(violations[0])
}

/**
 * Returns the roles whose limits count, or `[undefined]` outside teams, where there are no roles.
 * Returns `undefined` if this model does not let those roles write here. The grant then comes from
 * another model, whose limits this one does not know.
 */
function rolesOf(
  rules: CheckedRules,
  { name, audience }: CheckedCollection,
  inTeam: readonly string[],
  isOwnEntry: () => boolean
): readonly (string | undefined)[] | undefined {
  const accesses =
    audience === 'team'
      ? inTeam.map(role => rules.roles.get(role)?.get(name))
      : [rules[audience].get(name)]
  const mayWrite = (access: Access | undefined): boolean =>
    access === 'write' || (access === 'own' && isOwnEntry())
  if (accesses.length === 0 || !accesses.every(mayWrite)) return undefined
  return audience === 'team' ? inTeam : [undefined]
}

function isOwn(key: Uint8Array, { user }: Holder): boolean {
  const id = entryOfWrite(key)
  return (
    id !== undefined &&
    user !== undefined &&
    toMapKey(id).endsWith(toMapKey(utf8(authorSuffixOf(user))))
  )
}

function printFailedRule(error: unknown): void {
  // oxlint-disable-next-line no-console -- The user learns only that her write was refused.
  console.error('dynamesh: a function of the model has thrown, so a write was refused:', error)
}
