/**
 * The keys and lists that the app framework keeps for itself. Each name begins with `@`, so that no
 * grant for an app's own data covers it by accident. The names are stored, so they cannot change.
 * The store reserves two more keys, which record its last restore: see
 * `store/support/restore-mark.ts`.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { accountsPrefix } from '../../dynamo/core/members/grants.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'

/**
 * Each value is a whole name, or the prefix of many names. A number in a name, such as the 1 in
 * `@derived.1.`, is the version of the format that is stored there.
 */
export const reservedKeys = {
  /**
   * All that is stored of actions: the inboxes of devices, and the decisions, steps and answers of
   * back ends (`action-keys.ts`).
   */
  actions: '@actions',
  /**
   * Users and logins. This name is defined in `dynamo/core`, because the check of grants must know
   * it: even a grant of all keys does not cover the accounts.
   */
  accounts: accountsPrefix,
  /** The checkpoints and reverse indexes of derived lists (`app/derive/README.md`). */
  derived: '@derived.1.',
  /** For each user, the devices that have a ticket. */
  devices: '@devices:',
  /** The locks of erased entries (`app/erasure/entry-locks.ts`). */
  erasedEntries: '@erased-entries.1',
  /** The deleted and the dropped files that are still kept (`app/erasure/file-trash.ts`). */
  fileTrash: '@file-trash.1',
  /** The history of each collection (`history-names.ts`). */
  history: '@history.1.',
  /** Queues, runs and schedules (`app/jobs/stored.ts`). */
  jobs: '@jobs',
  /** The collections that have a hook. */
  hookedCollections: '@jobs-hooked.1',
  /**
   * The fields of the app's present and earlier models (`app/validation/earlier-fields.ts`), and
   * their roles (`app/members/dropped-roles.ts`).
   */
  modelFields: '@model-fields.1',
  /**
   * What only back ends read of teams, such as each team's *state*, the one value that has all of
   * its members.
   */
  teamState: '@teams:',
  /** For each team, its members as pages see them. */
  membersOfTeam: '@team',
  /** For each user, her teams. */
  teamsOfUser: '@teams-of',
  allTeams: '@teams-all',
  /** The deleted teams whose data is still being erased. */
  erasingTeams: '@teams-erasing',
  /** An intent record for each change of a team that is under way. */
  unsettledTeams: '@teams-unsettled',
  /** How much of its quota each team has used. */
  quotaLedger: '@teams-space',
  /** A key for each erased user. */
  erasedUsers: '@users:erased:',
  /**
   * The queue of *orders* about users, such as to erase one or to readmit her
   * (`app/members/erasure-orders.ts`).
   */
  userOrders: '@users-orders',
  /** The back ends' answers to those orders. */
  userAnswers: '@users-answers'
} as const

const atSign = 0x40

/** The name of a plain key or of a list, if it begins with `@`. */
export function reservedNameOf(key: Uint8Array): string | undefined {
  // Every write comes through here, and this test spares most of them the parsing.
  if (!key.includes(atSign)) return undefined
  const name = partsOf(key)?.[0] ?? key
  return name[0] === atSign ? toMapKey(name) : undefined
}
