/**
 * Role-based access control. An app declares who may do what, by `defineTeams` or `defineModel`.
 * This file validates that declaration, turns it into `CheckedRules`, and answers questions from
 * them, such as whether a role may edit an entry.
 *
 * An *access* is `'read'`, `'own'` (also write one's own entries) or `'write'`. A model may narrow
 * `'write'` by *limits*, such as a list of fields (`limits.ts`).
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { userOfId } from '../../store/support/own-id.ts'
import { utf8Bytes } from '../../store/support/text.ts'
import type { CheckedModel, Question } from './checked-model.ts'
import type { SpaceBounds } from './quota-types.ts'
import type { Access } from './access.ts'
import { teamLimits } from './team-limits.ts'
import { errorOf } from './refusals.ts'

/** The access of one role to each collection. With `members: 'manage'` it is an admin's role. */
export type RoleRules = Readonly<Record<string, Access | 'manage'>>

/** Who may do what in an app. A collection that it does not name is closed. */
export interface TeamRules {
  /**
   * The roles in a team, by name. A founder gets the first role that manages the members.
   * @default none, and nobody can found a team
   */
  readonly roles?: Readonly<Record<string, RoleRules>> | undefined
  /** Collections in which each user has the scope `userGroup(user)` alone. @default none */
  readonly private?: Readonly<Record<string, 'read' | 'write'>> | undefined
  /** Collections that are open to all who are logged in. @default none */
  readonly public?: Readonly<Record<string, Access>> | undefined
  /** Entries that users may put into each list. @default only the servers' `keysMax` */
  readonly itemsMax?: number | undefined
  /** Quotas on the bytes of each team and user, and on founding. @default nothing is counted */
  readonly space?: SpaceBounds | undefined
}

/**
 * The result of `defineTeams` or of `defineModel`. In a model, an access can also be an object,
 * which has the limits of a role's writes.
 */
export interface AppRules extends Omit<TeamRules, 'roles' | 'private' | 'public'> {
  /** The roles in a team, by name. */
  readonly roles?: Readonly<Record<string, Rights<Access | 'manage'>>> | undefined
  /** Collections in which each user has a scope of her own. */
  readonly private?: Rights<'read' | 'write'> | undefined
  /** Collections that are open to all who are logged in. */
  readonly public?: Rights<Access> | undefined
}

type Rights<Plain> = Readonly<Record<string, Plain | object>>

type RolesOf<Rules extends AppRules> = NonNullable<Rules['roles']>

/** The names of the roles. */
export type RoleOf<Rules extends AppRules> = keyof RolesOf<Rules> & string

/** The names of a team's collections. */
export type TeamCollectionOf<Rules extends AppRules> = Exclude<
  { [Role in keyof RolesOf<Rules>]: keyof RolesOf<Rules>[Role] & string }[keyof RolesOf<Rules>],
  'members'
>

type Accesses = ReadonlyMap<string, Access>

/**
 * The validated declaration. It uses maps, because in a plain object a role or a collection named
 * `constructor` would find an inherited property.
 */
export interface CheckedRules {
  readonly roles: ReadonlyMap<string, Accesses>
  readonly adminRoles: ReadonlySet<string>
  /**
   * The role that a team's founder gets. It is empty in an app without roles, and no role has that
   * name.
   */
  readonly founderRole: string
  readonly teamCollections: ReadonlySet<string>
  readonly private: Accesses
  readonly public: Accesses
  readonly itemsMax: number | undefined
  readonly space: SpaceBounds | undefined
  /**
   * Only the result of `defineModel` has this field, which holds the roles' limits. The maps above
   * do not show those: they list a role with limits as plain `'write'`.
   */
  readonly model?: CheckedModel
}

/**
 * The property under which a model has its checked rules. It is a global symbol, because a bundle
 * may have several copies of this file.
 */
export const checkedKey: unique symbol = Symbol.for('dynamesh.model')

const accesses: readonly Access[] = ['read', 'own', 'write']
const noAccess: Accesses = new Map()
const checked = new WeakMap<AppRules, CheckedRules>()

/**
 * Checks an app's rules, and returns them. In TypeScript, the calls then know the names of its roles
 * and collections. Throws `ERR_OPTIONS`.
 *
 * @example const declared = defineTeams({ roles: { admin: { expenses: 'write', members: 'manage' }, member: { expenses: 'own' } } })
 */
export function defineTeams<const Rules extends TeamRules>(rules: Rules): Rules {
  checkedRules(rules)
  return rules
}

/**
 * Checks a declaration once, and caches the result. The result of `defineModel` is checked already,
 * and has its rules under `checkedKey`.
 */
export function checkedRules(rules: AppRules): CheckedRules {
  const ofModel = Reflect.get(Object(rules), checkedKey) as CheckedRules | undefined
  const known = ofModel ?? checked.get(rules) ?? check(rules)
  checked.set(rules, known)
  return known
}

/** The option `model` or `teams` of a back end. Throws `ERR_OPTIONS` if it is not valid. */
export function declaredRules(reader: OptionReader): AppRules | undefined {
  const [model, teams] = ['model', 'teams'].map(name => reader.get(name) as AppRules | undefined)
  if (model !== undefined && (teams !== undefined || !(checkedKey in Object(model))))
    reader.problem(
      'ERR_OPTIONS',
      'model must be the result of defineModel, and takes the place of teams'
    )
  else if (teams !== undefined) checkedRules(teams)
  return model ?? teams
}

function check(rules: AppRules): CheckedRules {
  const options = ['roles', 'private', 'public', 'itemsMax', 'space']
  const reader = new OptionReader('teams', rules, options)
  const problem = (text: string): void => reader.problem('ERR_OPTIONS', text)
  const { roles, adminRoles } = checkedRoles(reader.get('roles') ?? {}, problem)
  const section = (name: string, allowed: readonly Access[]): Accesses =>
    accessesOf(entriesOf(reader.get(name) ?? {}, name, problem), name, allowed, problem)
  const privateAccesses = section('private', ['read', 'write'])
  const publicAccesses = section('public', accesses)
  const teamCollections = new Set([...roles.values()].flatMap(rights => [...rights.keys()]))
  const names = [...teamCollections, ...privateAccesses.keys(), ...publicAccesses.keys()]
  for (const name of names.filter((each, at) => names.indexOf(each) !== at))
    problem(`${name} must be in only one of roles, private and public`)
  if (names.length > teamLimits.collections)
    problem(`at most ${teamLimits.collections} collections may be named`)
  const [founderRole = ''] = adminRoles
  if (roles.size > 0 && adminRoles.size === 0) problem("one of the roles needs members: 'manage'")
  if (roles.size === 0 && names.length === 0) problem('give roles, private or public')
  const itemsMax = reader.integer('itemsMax', undefined, 1, 2 ** 32)
  reader.finish()
  return {
    roles,
    adminRoles,
    founderRole,
    teamCollections,
    private: privateAccesses,
    public: publicAccesses,
    itemsMax,
    space: spaceOf(reader.get('space'))
  }
}

/** In a role, `members` is no collection. It says whether the role is an admin's. */
function checkedRoles(
  given: unknown,
  problem: Problem
): Pick<CheckedRules, 'roles' | 'adminRoles'> {
  const roles = new Map<string, Accesses>()
  const adminRoles = new Set<string>()
  for (const [role, declared] of entriesOf(given, 'roles', problem)) {
    const rights = entriesOf(declared, `roles.${role}`, problem)
    const members = rights.find(([name]) => name === 'members')?.[1]
    if (members === 'manage') adminRoles.add(role)
    else if (members !== undefined && members !== 'read')
      problem(`roles.${role}.members must be 'manage' or 'read'`)
    const collections = rights.filter(([name]) => name !== 'members')
    roles.set(role, accessesOf(collections, `roles.${role}`, accesses, problem))
  }
  return { roles, adminRoles }
}

function spaceOf(given: unknown): SpaceBounds | undefined {
  if (given === undefined) return undefined
  const names = ['teamBytesMax', 'userBytesMax', 'publicBytesMax', 'foundedMax']
  const reader = new OptionReader('space', given, names)
  const most = (name: string): number => (name === 'foundedMax' ? 1000 : Number.MAX_SAFE_INTEGER)
  const quotas = names.map(name => [name, reader.integer(name, undefined, 0, most(name))])
  reader.finish()
  return Object.fromEntries(quotas) as SpaceBounds
}

type Problem = (text: string) => void
type Entries = readonly (readonly [string, unknown])[]

export function entriesOf(given: unknown, where: string, problem: Problem): Entries {
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given)
  if (!isObject) problem(`${where} must be an object`)
  const entries = isObject ? Object.entries(given) : []
  for (const [name] of entries)
    if (!isValidName(name))
      problem(
        `the name ${JSON.stringify(name)} in ${where} must have 1..${teamLimits.ruleNameBytes} ` +
          'bytes, neither : nor /, and no @ at its start'
      )
  return entries
}

/**
 * A name has no `:` or `/`, because a grant for `tasks` also covers `tasks:x` and `tasks/x`. Nor
 * may it begin with `@`, which is reserved for the library's own lists.
 */
const isValidName = (name: string): boolean =>
  /^[^@:/][^:/]*$/.test(name) && name.isWellFormed() && utf8Bytes(name) <= teamLimits.ruleNameBytes

function accessesOf(
  entries: Entries,
  where: string,
  allowed: readonly Access[],
  problem: Problem
): Accesses {
  for (const [name, access] of entries)
    if (!allowed.includes(access as Access))
      problem(`${where}.${name} must be one of '${allowed.join("', '")}'`)
  return new Map(entries as readonly (readonly [string, Access])[])
}

/** A role that the app no longer declares gives access to nothing. */
export function accessesOfRole({ roles }: CheckedRules, role: string | undefined): Accesses {
  return (role === undefined ? undefined : roles.get(role)) ?? noAccess
}

/**
 * A role's accesses for files. They are those of `accessesOfRole`, but `'write'` with limits counts
 * only as `'own'`. So if Ben may edit only the notes of a job, he may attach a photo to it, and may
 * not delete Ada's photo.
 */
export function unlimitedAccesses(
  rules: CheckedRules,
  role: string | undefined,
  granted: Accesses = accessesOfRole(rules, role)
): Accesses {
  const isLimited = (name: string): boolean => {
    const limits = rules.model?.collections.get(name)?.limits.get(role)
    // A role that may delete entries, with no `if` function to restrict which ones, may also delete
    // every file. Its other limits do not matter here.
    return limits !== undefined && (!limits.delete || limits.if !== undefined)
  }
  return new Map(
    [...granted].map(([name, access]) => [
      name,
      access === 'write' && isLimited(name) ? 'own' : access
    ])
  )
}

/** What both roles allow. */
export function sharedAccesses(rules: CheckedRules, first: string, second: string): Accesses {
  const other = accessesOfRole(rules, second)
  return new Map(
    [...accessesOfRole(rules, first)].flatMap(([name, access]) => {
      const lower = accesses[Math.min(rankOf(access), rankOf(other.get(name)))]
      return lower === undefined ? [] : [[name, lower] as const]
    })
  )
}

/**
 * True if a change from the role `before` to the role `after` may take a right away. The limits of
 * two roles cannot be compared. So if the new role has limits on a collection that the old role
 * could access, the change counts as a loss.
 */
export function losesAccess(rules: CheckedRules, before: string, after: string): boolean {
  const accessesAfter = accessesOfRole(rules, after)
  const hasOtherLimits = (name: string): boolean =>
    before !== after && rules.model?.collections.get(name)?.limits.has(after) === true
  return [...accessesOfRole(rules, before)].some(
    ([name, access]) => rankOf(accessesAfter.get(name)) < rankOf(access) || hasOtherLimits(name)
  )
}

/** Orders the accesses: none is -1, `'read'` 0, `'own'` 1 and `'write'` 2. */
export const rankOf = (access: Access | undefined): number =>
  access === undefined ? -1 : accesses.indexOf(access)

/**
 * True if the servers would allow what `question` asks, for a user with this access and this role.
 * Throws `ERR_OPTIONS` for an unknown verb.
 */
export function allows(
  { rules, user }: { readonly rules: CheckedRules; readonly user: string },
  [access, role]: readonly [access: Access | undefined, role?: string],
  collection: string,
  question: Question
): boolean {
  const { verb, entry } = question
  if (verb === 'read') return access !== undefined
  if (!['add', 'edit', 'delete'].includes(verb))
    throw new StoreError(
      'ERR_OPTIONS',
      "can takes 'read', 'add', 'edit', 'delete', or for a team 'manage'."
    )
  // In a collection with the access `'own'`, an entry's id ends in the name of its author, as in
  // `x7~ada`. Ada may add entries, and may change only those whose ids end in her name.
  if (access === 'own') return entry === undefined ? verb === 'add' : userOfId(entry.id) === user
  return access === 'write' && rules.model?.allows(collection, user, role, question) !== false
}

export function mustBeRole({ roles }: CheckedRules, role: string): void {
  if (roles.size === 0) throw errorOf('no roles declared')
  if (!roles.has(role))
    throw new StoreError('ERR_OPTIONS', `The role must be one of ${[...roles.keys()].join(', ')}.`)
}
