/** The public types of erasing a user. */
import type { FilesHandler } from '../files/server/handler.ts'
import type { SessionHandler } from '../session/handler.ts'
import type { TeamServer } from './types.ts'

/** Options of `erase`. */
export interface EraseOptions {
  /**
   * Also erases the user's own entries and files in all teams, past ones too, and in public
   * collections. It reads each list of these collections, which takes about as long as a few
   * exports of them.
   * @default false
   */
  readonly entries?: boolean | undefined
  /** Changes nothing, and only says what would happen. @default false */
  readonly dryRun?: boolean | undefined
  /**
   * Erases a team's last admin even where `erase` would otherwise fail with `ERR_CONFLICT` to
   * protect that team. `dynamesh erase` does the same.
   * @default false
   */
  readonly force?: boolean | undefined
}

/** What becomes of a team whose member is erased. */
export interface LeftTeam {
  /** The team's id. */
  readonly id: string
  /** The team's name. */
  readonly name: string
  /** True if the user was its only member. Its lists and files are erased then. */
  readonly isDeleted: boolean
  /** The member who takes the place of its last admin. */
  readonly newAdmin?: string | undefined
}

/** What an erasure has found. A repeated erasure counts only what the earlier one has left. */
export interface Erasure {
  /** The user's name. */
  readonly user: string
  /** Entries in the user's private collections. */
  readonly privateEntries: number
  /** The user's entries in teams and public collections. It is 0 without the option `entries`. */
  readonly ownEntries: number
  /** Files that the user has uploaded, and that are erased. */
  readonly files: number
  /** Files that the user has uploaded, and that stay in teams and public collections. */
  readonly keptFiles: number
  /** Actions of the user that keep failing. They are given up, and may be partly done. */
  readonly stuckActions: number
  /** The teams that lose the user. */
  readonly teams: readonly LeftTeam[]
  /** What stays, in sentences for people. */
  readonly stays: readonly string[]
}

/** What `onErase` gets beside the user. */
export interface ErasingTools {
  /**
   * Erases all that a grant for this prefix covers: lists, subscopes, shared text and files.
   *
   * @example await erasing.eraseGroup('cart:ada')
   */
  eraseGroup(this: void, prefix: string): Promise<void>
}

/** Options of `serveUsers`. */
export interface ServeUsersOptions {
  /** The result of `sessionHandler`. Its routes and its `login` refuse erased users from now on. */
  readonly sessions: Pick<SessionHandler<never>, 'renew'>
  /** The result of `filesHandler`. @default the app has no files */
  readonly files?: Pick<FilesHandler, 'deleteGroup'> | undefined
  /** The result of `serveTeams`. @default the app has no teams and no private collections */
  readonly teams?: Pick<TeamServer, 'grantsOf'> | undefined
  /**
   * Erases what only your app knows of, such as the user's rows in SQL. It runs after the user has been
   * locked out, and before anything is deleted. It may run several times, and is repeated if it
   * throws.
   * @default none
   */
  readonly onErase?: ((user: string, tools: ErasingTools) => unknown) | undefined
  /** Gets each failure, after which the erasure is tried again. @default it is written to the console */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Erases the users of an app. */
export interface UserServer {
  /**
   * Locks a user out, and erases her private collections, files, actions, memberships and tickets.
   * It takes some seconds. Once the erasure has begun, a back end completes it, even if this call
   * rejects or its process crashes.
   *
   * If she is a team's last admin, another member becomes its admin. If she is its only member, the
   * team is deleted. Without `force`, the call fails with `ERR_CONFLICT` and erases nothing in two
   * cases: the new admin would gain a collection that is closed to that member's present role, or a
   * team would be deleted in an app whose users cannot found teams (`foundedMax` is 0).
   *
   * While one of a team's two admins is being erased, the other counts as the last admin, and
   * cannot leave. So if both erase their accounts at the same moment, the second call can fail with
   * `ERR_CONFLICT`, in the two cases above.
   *
   * @example const { teams: left, stays } = await mesh.users.erase('ada', { entries: true })
   */
  erase(this: void, user: string, options?: EraseOptions): Promise<Erasure>
  /**
   * Says whether this name is locked out. Ask before a new account gets it.
   *
   * @example const isFree = !(await mesh.users.isErased('ada'))
   */
  isErased(this: void, user: string): Promise<boolean>
  /**
   * Lets an erased name log in again, with no data and no team. Fails with `ERR_CONFLICT` while its
   * erasure is under way.
   * A device on which she then logs in sends the edits that it had not sent before.
   *
   * @example await mesh.users.readmit('ada')
   */
  readmit(this: void, user: string): Promise<void>
  /**
   * Ends the erasing in this back end. Another one, or the next start, goes on with it.
   *
   * @example mesh.users.stop()
   */
  stop(this: void): void
}
