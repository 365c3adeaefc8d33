/**
 * `defineModel`: validates the declaration of an app's *model* (its collections, roles and rules),
 * and normalises it (`checked-model.ts`). A role's right to a collection is a plain access such as
 * `'read'`, or an object of *limits*, which narrow what it may write (`limits.ts`).
 */
import { didYouMean } from '../../dynamo/core/text/did-you-mean.ts'
import { valueBytesMax } from '../../dynamo/core/limits.ts'
import type { CollectionOptions } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { historyOfName } from '../keys/history-names.ts'
import { teamLimits } from './team-limits.ts'
import { checkedKey, checkedRules, entriesOf, type CheckedRules, type AppRules } from './rules.ts'
import type { CheckedCollection, CheckedModel, Limits, OpenModel } from './checked-model.ts'
import { openModel } from './collections.ts'
import { optionsOf } from './entry-check.ts'
import { defaultsOf, limitsAllow, limitsOf } from './limits.ts'
import { asynchronousSchema, isAsynchronous } from './run-schema.ts'
import type { CollectionDeclaration, CollectionsOf, Model, ModelDeclaration } from './types.ts'

type Problem = (text: string) => void
/** The access or the limits in each collection, as they were declared. */
type Rights = ReadonlyMap<string, unknown>

interface DeclaredRights {
  readonly roles: ReadonlyMap<string, Rights>
  readonly privateRights: Rights
  readonly publicRights: Rights
}

const bytesMaxDefault = 256 * 1024
const yearMs = 365 * 86_400_000
/** The most names in the option `dropped`, and in `history.roles`. */
const droppedMax = 1000
/**
 * The names that a team's collection cannot have. Collections become properties of the team's
 * object, as in `team.tasks`, so they must not clash with its other properties. A `then` would make
 * `await` take the team for a promise.
 */
const reservedNames = new Set(
  'id name role isNew isBeyondLimit can members space invite withdraw setRole remove leave rename delete then'.split(
    ' '
  )
)

/**
 * Checks an app's collections and roles, and returns the model that the page, the server, tests and
 * commands share. The server then refuses each write that does not fit. Throws `ERR_OPTIONS`.
 *
 * Only a user's own change is validated. But her write carries the entry's whole value, which may
 * include a teammate's edit that the server has lost in a restore. If the write is refused because
 * of that edit, her device applies her own change to the server's value instead. That works only
 * with a data type, since the value of a codec cannot be split into changes.
 *
 * @example const declared = defineModel({ collections: { notes: { of: text() } }, private: { notes: 'write' } })
 */
export function defineModel<
  Values,
  Kinds,
  Role extends string = never,
  Private extends string = never,
  Public extends string = never
>(
  declared: ModelDeclaration<Values, Kinds, Role, Private, Public>
): Model<CollectionsOf<Values, Kinds>, Role, Private, Public> {
  const options = ['collections', 'roles', 'private', 'public', 'itemsMax', 'space', 'revision']
  const reader = new OptionReader('model', declared, options)
  const problem: Problem = text => reader.problem('ERR_OPTIONS', text)
  const section = (given: unknown, where: string): Rights =>
    new Map(entriesOf(given ?? {}, where, problem))
  const declarations = section(reader.get('collections'), 'collections')
  const roles = new Map(
    [...section(reader.get('roles'), 'roles')].map(([role, ofRole]) => [
      role,
      section(ofRole, `roles.${role}`)
    ])
  )
  const privateRights = section(reader.get('private'), 'private')
  const publicRights = section(reader.get('public'), 'public')
  if (declarations.size === 0 || declarations.size > teamLimits.collections)
    problem(`collections must have 1..${teamLimits.collections} collections`)
  const rights = { roles, privateRights, publicRights }
  checkNamesIn(rights, declarations, problem)
  const collections = new Map(
    [...declarations].map(([name, declaration]) => [
      name,
      checkedCollection(name, declaration, rights, problem)
    ])
  )
  const revision = reader.integer('revision', 1, 1, Number.MAX_SAFE_INTEGER)
  reader.finish()

  const rules = checkedRules({
    roles: Object.fromEntries([...roles].map(([role, ofRole]) => [role, plainAccessesOf(ofRole)])),
    private: plainAccessesOf(privateRights),
    public: plainAccessesOf(publicRights),
    itemsMax: declared.itemsMax,
    space: declared.space
  } as AppRules)
  const value = rulesWithModel(rules, modelOf(collections, revision))
  const model = { roles: {}, private: {}, public: {}, ...declared }
  return Object.freeze(Object.defineProperty(model, checkedKey, { value })) as never
}

/** Reports each right that names no declared collection. */
function checkNamesIn(
  { roles, privateRights, publicRights }: DeclaredRights,
  declarations: ReadonlyMap<string, unknown>,
  problem: Problem
): void {
  const allRights = [...roles.values(), privateRights, publicRights]
  for (const name of new Set(allRights.flatMap(rights => [...rights.keys()])))
    if (!declarations.has(name) && name !== 'members') {
      const meant = didYouMean(name, [...declarations.keys()])
      problem(`${name} is not among the collections${meant ? `; did you mean ${meant}?` : ''}`)
    }
}

/** A right with limits becomes the access `'write'`. The servers enforce its limits. */
function plainAccessesOf(rights: Rights): object {
  return Object.fromEntries(
    [...rights].map(([name, right]) => [name, isLimits(right) ? 'write' : right])
  )
}

/** Adds the model to the rules, with the lists that hold the histories of its collections. */
function rulesWithModel(rules: CheckedRules, model: CheckedModel): CheckedRules {
  const { collections } = model
  const teamCollections = [...collections.values()].filter(({ audience }) => audience === 'team')
  // Whoever has access to a collection may also read its history, unless `history.roles` leaves her
  // role out.
  const withHistories = (accesses: CheckedRules['public'], role = ''): CheckedRules['public'] => {
    const all = new Map(accesses)
    for (const { name, history } of collections.values())
      if (history && accesses.has(name) && history.roles?.includes(role) !== false)
        all.set(historyOfName(name), 'read')
    return all
  }
  return {
    ...rules,
    roles: new Map([...rules.roles].map(([role, all]) => [role, withHistories(all, role)])),
    private: withHistories(rules.private),
    public: withHistories(rules.public),
    // These are erased with a deleted team. So they include the collections that no role names,
    // which only the back end uses.
    teamCollections: new Set(
      teamCollections.flatMap(({ name, history }) => (history ? [name, historyOfName(name)] : name))
    ),
    model
  }
}

function audienceOf(name: string, rights: DeclaredRights): CheckedCollection['audience'] {
  if (rights.privateRights.has(name)) return 'private'
  return rights.publicRights.has(name) ? 'public' : 'team'
}

/** Checks one collection, and adds the limits that each role has in it. */
function checkedCollection(
  name: string,
  declaration: unknown,
  declaredRights: DeclaredRights,
  problem: Problem
): CheckedCollection {
  const { roles, privateRights, publicRights } = declaredRights
  const audience = audienceOf(name, declaredRights)
  if (name === 'members' || (audience === 'team' && reservedNames.has(name)))
    problem(`a collection cannot be named ${name}, because a team has a ${name} of its own`)
  const collection = { name, audience, ...checkedDeclaration(name, declaration) } as const
  const historyRoles = collection.history?.roles
  const mayRead = (role: string): boolean => roles.get(role)?.has(name) === true
  if (historyRoles && (audience !== 'team' || !historyRoles.every(mayRead)))
    problem(`history.roles of ${name} must name roles in a team that may read ${name}`)

  // A private or public collection has no roles, so its limits are under `undefined`.
  const rightsOfAll = audience === 'private' ? privateRights : publicRights
  const rightsByRole = audience === 'team' ? [...roles] : [[undefined, rightsOfAll] as const]
  const limits = new Map<string | undefined, Limits>()
  for (const [role, rights] of rightsByRole) {
    const section = role === undefined ? audience : `roles.${role}`
    const right = rights.get(name)
    if (isLimits(right)) limits.set(role, limitsOf(right, `${section}.${name}`, collection))
  }
  return { ...collection, limits }
}

const isLimits = (right: unknown): right is object => typeof right === 'object' && right !== null

function modelOf(collections: CheckedModel['collections'], revision: number): CheckedModel {
  const opened = new WeakMap<Peer, OpenModel>()
  return {
    collections,
    revision,
    open: peer => {
      const open = opened.get(peer) ?? openModel(collections, peer)
      opened.set(peer, open)
      return open
    },
    plainOptions: () =>
      new Map(
        [...collections].flatMap(([name, collection]) => {
          const options = collection.encrypted ? undefined : optionsOf(collection)
          return options === undefined ? [] : [[name, options]]
        })
      ),
    allows: (collection, user, role, question) => {
      const limits = collections.get(collection)?.limits.get(role)
      return limits === undefined || limitsAllow(limits, { user, role }, question)
    }
  }
}

function checkedDeclaration(
  name: string,
  given: unknown
): Pick<
  CheckedCollection,
  'options' | 'schema' | 'strictSchema' | 'encrypted' | 'bytesMax' | 'dropped' | 'history'
> {
  const valueOptions = ['of', 'version', 'upgrade', 'codec', 'merge']
  const optionNames = [
    ...valueOptions,
    'schema',
    'strictSchema',
    'bytesMax',
    'dropped',
    'encrypted',
    'sharedText',
    'history'
  ]
  const reader = new OptionReader(`model.collections.${name}`, given ?? null, optionNames)
  /** Reports the problem unless the condition holds. `reader.finish` throws what was reported. */
  const need = (holds: boolean, problem: string): void =>
    holds ? undefined : reader.problem('ERR_OPTIONS', problem)
  const hasAny = (...names: readonly string[]): boolean =>
    names.some(option => reader.names.includes(option))
  const isFunction = (option: string): boolean => typeof reader.get(option) === 'function'
  const { schema, encrypted, merge, of, codec } = given as CollectionDeclaration

  // The values are of one of three kinds: shared text, a data type (`of`), or a codec with a merge.
  // A type or codec that is already wrapped by `encrypted`, with its keys, has an `inner`.
  const isWrappedWithKeys = (): boolean => 'inner' in Object(of ?? codec)
  const isText = reader.boolean('sharedText', false)
  if (isText)
    need(
      !hasAny(...valueOptions, 'schema', 'encrypted'),
      'sharedText takes only bytesMax, because the server cannot read shared text'
    )
  else if (isWrappedWithKeys())
    need(
      false,
      'a model has no keys, so write { of: type, encrypted }, and give the keys in the page'
    )
  else if (hasAny('of')) {
    need(
      reader.parts('of', ['read', 'write']) !== undefined,
      'of must be a data type, e.g. record({ title: text() })'
    )
    need(!hasAny('codec', 'merge'), 'a data type (of) takes no codec and no merge')
    need(
      !hasAny('upgrade') || (isFunction('upgrade') && hasAny('version')),
      'upgrade must be a function, and needs a version'
    )
    reader.integer('version', 1, 1, Number.MAX_SAFE_INTEGER)
  } else {
    const hasMerge = isFunction('merge') || merge === 'last-write-wins'
    need(
      hasMerge && reader.parts('codec', ['encode', 'decode']) !== undefined,
      'give a data type, as in { of: text() }, or a codec and a merge, or sharedText: true'
    )
    need(!hasAny('version', 'upgrade'), 'version and upgrade need a data type (of)')
  }

  const strictSchema = strictnessIn(reader)
  need(
    !hasAny('encrypted') || isFunction('encrypted'),
    "encrypted must be the function of that name, from 'dynamesh'"
  )
  need(
    !hasAny('encrypted') || !hasAny('schema'),
    'the server cannot read an encrypted entry, so it can check no schema'
  )
  const bytesMax = reader.integer(
    'bytesMax',
    isText ? valueBytesMax : bytesMaxDefault,
    1,
    valueBytesMax
  )
  const dropped = new Set(reader.texts('dropped', [], droppedMax))
  need(dropped.size === 0 || hasAny('of'), 'dropped needs a data type (of)')
  const history = historyIn(name, reader.get('history') ?? false)
  need(
    !history || !(isText || hasAny('encrypted')),
    'the server cannot read it, so it can keep no history'
  )
  reader.finish()
  // This check runs the schema, so it comes after the call above has thrown for a malformed one.
  need(!schema || !isAsynchronous(schema, of && defaultsOf(of)), asynchronousSchema)
  reader.finish()

  const entries = valueOptions
    .filter(option => hasAny(option))
    .map(option => [option, reader.get(option)])
  const options = isText ? undefined : (Object.fromEntries(entries) as CollectionOptions<unknown>)
  return { options, schema, strictSchema, encrypted, bytesMax, dropped, history }
}

function strictnessIn(reader: OptionReader): boolean {
  const isStrict = reader.boolean('strictSchema', false)
  if (
    (isStrict || reader.names.includes('schema')) &&
    !('~standard' in Object(reader.get('schema')))
  )
    reader.problem('ERR_OPTIONS', 'schema must be a Standard Schema')
  return isStrict
}

function historyIn(name: string, given: unknown): CheckedCollection['history'] {
  if (given === false) return undefined
  const where = `model.collections.${name}.history`
  const reader = new OptionReader(where, given === true ? {} : given, ['roles', 'keepMs'])
  const roles =
    reader.get('roles') === undefined ? undefined : reader.texts('roles', [], droppedMax)
  const keepMs =
    reader.get('keepMs') === Infinity
      ? Infinity
      : reader.integer('keepMs', yearMs, 60_000, 100 * yearMs)
  reader.finish()
  return { roles, keepMs }
}
