/** The public types of teams, in a page and in a back end. */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { TicketGrant } from '../../store/api/access.ts'
import type { Collection, Entry } from '../../store/api/collections.ts'
import type { Live } from '../../store/support/live.ts'
import type { ActionDefinitions } from '../actions/definition.ts'
import type { PrivateCollections, PublicCollections, TeamCollections } from '../model/types.ts'
import type { Space, SpaceState } from '../model/quota-types.ts'
import type { Verb } from '../model/access.ts'
import type { RoleOf, TeamCollectionOf, AppRules, TeamRules } from '../model/rules.ts'

/** A team of a user, as plain JSON. */
export interface TeamInfo<Rules extends AppRules = TeamRules> {
  /** Names the team's scope of each collection, as in `expenses.in(team.id)`. It is no secret. */
  readonly id: string
  /** Any text. Two teams may have the same name. */
  readonly name: string
  /** The user's role in the team. */
  readonly role: RoleOf<Rules>
}

/** A member of a team. */
export interface TeamMember<Rules extends AppRules = TeamRules> {
  /** The user, as your `login` names them. */
  readonly user: string
  /** The member's role. */
  readonly role: RoleOf<Rules>
  /** True for a team's only admin, who can neither leave nor lose that role. */
  readonly isLastAdmin: boolean
}

/** A team in the list of all teams. */
export interface TeamSummary<Rules extends AppRules = TeamRules> {
  /** Any text. */
  readonly name: string
  /** In the order of joining. A deleted team has none, and leaves the list after 30 days. */
  readonly members: readonly Pick<TeamMember<Rules>, 'user' | 'role'>[]
}

/** An invitation that has not been withdrawn. It has no secret, and all members see it. */
export interface TeamInvitation<Rules extends AppRules = TeamRules> {
  /** The id that `withdraw` takes. */
  readonly id: string
  /** The role that its guests get. */
  readonly role: RoleOf<Rules>
  /** Milliseconds since 1970, by the server's clock. */
  readonly expiresAt: number
  /** The admin who has made it. It is absent if a back end has. */
  readonly by?: string | undefined
}

/** What `invite` resolves to. */
export interface NewInvitation {
  /** The id that `withdraw` takes. */
  readonly id: string
  /** The secret that `join` takes. It is stored nowhere. Put it after the `#` of a link. */
  readonly code: string
}

/** Options of `invite`. */
export interface TeamInviteOptions {
  /** How long guests can join by it, from a second to 366 days. @default 7 days */
  readonly lifetimeMs?: number | undefined
}

/** The members of a team, and its open invitations. */
export interface MembersState<Rules extends AppRules = TeamRules> {
  /** In the order of the users' names. */
  readonly members: readonly TeamMember<Rules>[]
  /** The oldest first. */
  readonly invitations: readonly TeamInvitation<Rules>[]
  /** False until the first read. */
  readonly isKnown: boolean
  /** Why the list cannot be read. */
  readonly error: StoreError | undefined
}

/**
 * One of the user's teams. Its changes are actions: offline they wait, also through a reload. Each
 * call resolves when the server has made the change, and rejects if it has refused.
 */
export interface Team<Rules extends AppRules = TeamRules> extends TeamInfo<Rules> {
  /** True while only this device knows the team. Its lists have nothing but what was put here. */
  readonly isNew: boolean
  /**
   * True if the user has no access to this team, because they are in more teams than a ticket
   * holds. That can happen after the app has added collections. It affects the teams that they have
   * joined last, until they leave others.
   */
  readonly isBeyondLimit: boolean
  /**
   * Says whether the user may read a collection of the team, add an entry, or edit or delete the
   * entry with this id. Without an id, `'edit'` and `'delete'` ask about the entries of others. If
   * a model limits a role to some entries or fields, pass the entry itself and a field, as you do
   * to `can` of the model's collections.
   *
   * @example const mayEdit = team.can('edit', 'expenses', ownId('ada'))
   */
  can(
    this: void,
    verb: Verb,
    collection: TeamCollectionOf<Rules>,
    id?: string | Entry<unknown>,
    // As a callback of `filter` it gets an index, which is ignored.
    field?: string | number
  ): boolean
  /**
   * Says whether the user is an admin, who may invite, change roles, remove, rename and delete.
   *
   * @example const isAdmin = team.can('manage')
   */
  can(this: void, verb: 'manage'): boolean
  /**
   * Returns a live value of the members and the open invitations.
   *
   * @example team.members().subscribe(({ members }) => render(members))
   */
  members(this: void): Live<MembersState<Rules>>
  /**
   * Returns a live value of the bytes that the team takes, and of its quota. It follows a large
   * change within a second, and a small one within half a minute. The rules need the option `space`.
   *
   * @example team.space().subscribe(({ bytes, bytesMax }) => render([bytes, bytesMax]))
   */
  space(this: void): Live<SpaceState>
  /**
   * Makes an invitation, by which any number of users can join with this role. It ends early if its
   * maker is no admin any more. It also ends when the app is restored to an older state. Otherwise
   * it lasts a week, or for the option `lifetimeMs`. No server ever gets its `code`, so you can
   * show that only once.
   *
   * @example const link = `https://app.example/#${(await team.invite('member')).code}`
   */
  invite(this: void, role: RoleOf<Rules>, options?: TeamInviteOptions): Promise<NewInvitation>
  /**
   * Ends an invitation. Those who have joined by it stay.
   *
   * @example await team.withdraw((await team.invite('member')).id)
   */
  withdraw(this: void, id: string): Promise<void>
  /**
   * Gives a member another role. Fails with `ERR_CONFLICT` if that leaves no admin.
   *
   * @example await team.setRole('ben', 'admin')
   */
  setRole(this: void, user: string, role: RoleOf<Rules>): Promise<void>
  /**
   * Removes a member, who then cannot come back by an earlier invitation. The invitation by which
   * they came ends for everybody. Their entries stay.
   *
   * @example await team.remove('ben')
   */
  remove(this: void, user: string): Promise<void>
  /**
   * Leaves the team, once the server has this device's earlier actions, writes and uploads. Fails
   * with `ERR_CONFLICT` for the last admin.
   *
   * @example await team.leave()
   */
  leave(this: void): Promise<void>
  /**
   * Gives the team another name.
   *
   * @example await team.rename('Our flat')
   */
  rename(this: void, name: string): Promise<void>
  /**
   * Removes all members. Some seconds later, a back end erases the team's lists and files.
   *
   * @example await team.delete()
   */
  delete(this: void): Promise<void>
}

/** A team with the collections that a model gives it, such as `team.jobs`. */
export type TeamOf<Rules extends AppRules> = Team<Rules> & TeamCollections<Rules>

/** A team that a server has rendered. It has its collections once the session is open. */
export type EarlyTeamOf<Rules extends AppRules> = Team<Rules> & Partial<TeamCollections<Rules>>

/** The collections of a model that belong to no team. The rules of `defineTeams` give none. */
export interface OwnCollections<Rules extends AppRules = TeamRules> {
  /** The user's private collections, such as `mine.drafts`. */
  readonly mine: PrivateCollections<Rules>
  /** The public collections, such as `everyone.prices`. */
  readonly everyone: PublicCollections<Rules>
}

/** The teams of a user. */
export interface TeamsState<Rules extends AppRules = TeamRules, Each = TeamOf<Rules>> {
  /** In the order in which the user has joined them. A team that has not changed stays the same object. */
  readonly teams: readonly Each[]
  /** False until the first read. Show "loading" then, not "no teams". */
  readonly isKnown: boolean
  /** True if the user can neither found nor join a further team. */
  readonly isFull: boolean
  /** Why the teams cannot be read. */
  readonly error: StoreError | undefined
}

/** What a user can do without a team. */
export interface TeamCalls<Rules extends AppRules = TeamRules> {
  /**
   * Founds a team, also offline, with the user as its admin. Resolves to its id as soon as the
   * device has stored that, and the page can then fill the team's lists. Fails with `ERR_LIST_FULL`
   * if the user has or has founded too many teams, with `ERR_FORBIDDEN` if `foundedMax` is 0, and
   * with `ERR_USAGE` if the rules have no roles.
   *
   * Until the server knows the team, `isNew` is true. Its lists then have only what this device has
   * put there, so show no "loading" for them. The id has a colon, which some routers, such as
   * Next.js's, hand to you as `%3A`. Decode that parameter.
   *
   * @example const id = await teams.found('Our flat')
   */
  found(this: void, name: string): Promise<string>
  /**
   * Accepts an invitation, given as its code or as a link with it. Resolves to the team's id when
   * its lists are open. Fails with `ERR_NOT_FOUND` if the invitation has ended, and with
   * `ERR_LIST_FULL` past a limit.
   *
   * A member keeps her role, whichever role the link gives. A removed member gets the refusal
   * `'removed'` for a link from before her removal, and needs a new one. So does a member who has
   * left after an admin has changed her role, because the older link would undo that change.
   *
   * @example const id = await teams.join((await team.invite('member')).code)
   */
  join(this: void, code: string): Promise<string>
  /**
   * Says what the user may do in a public collection, or in their own scope of a private one.
   *
   * @example const mayAdd = teams.can('add', 'drafts')
   */
  can(
    this: void,
    verb: Verb,
    collection: (keyof NonNullable<Rules['private']> | keyof NonNullable<Rules['public']>) & string,
    id?: string | Entry<unknown>,
    // `ids.filter(can.bind(…))` passes an index, which is ignored.
    field?: string | number
  ): boolean
}

/** What `teamsOf` returns. */
export interface Teams<Rules extends AppRules = TeamRules>
  extends TeamCalls<Rules>, OwnCollections<Rules> {
  /**
   * Returns a live value of the user's teams.
   *
   * @example teams.live().subscribe(state => render(state.teams))
   */
  live(this: void): Live<TeamsState<Rules>>
  /**
   * Returns a live value of the bytes that the user's private collections take, and of their quota.
   *
   * @example teams.space().subscribe(({ bytes }) => render(bytes))
   */
  space(this: void): Live<SpaceState>
}

/** Options of `serveTeams`. */
export interface ServeTeamsOptions {
  /** Ends the tickets of a user's devices, as `renew` of a session handler does. */
  readonly renew: (user: string) => Promise<unknown>
  /** The handler whose files of a deleted team are erased. @default the app has no files */
  readonly files?:
    | {
        deleteGroup(
          group: string,
          options: { readonly subgroups: true; readonly pastSlash?: boolean }
        ): Promise<unknown>
      }
    | undefined
  /** Gets each failure of erasing, or of finishing a change that was cut off, which is then tried again. @default it is written to the console */
  readonly onError?: ((error: unknown) => void) | undefined
}

/**
 * The teams of an app, in its back end. These calls need no admin's permission. The limits still
 * apply, and a team cannot lose its last admin. If a change rejects with a `retryable` error, call
 * it again.
 */
export interface TeamServer<Rules extends AppRules = TeamRules> {
  /** The actions by which pages change teams. With your own `serveActions`, add them to yours. */
  readonly actions: ActionDefinitions
  /**
   * All teams by their ids, as for `fromGroups` of `derive`. This list shows a change only a moment
   * later, so use `roleOf` to decide what a user may do.
   */
  readonly all: Pick<Collection<TeamSummary<Rules>>, 'entries' | 'changes'>
  /**
   * Resolves to all that a user may do, for `login`: your `own` grants, and those of the rules.
   *
   * @example const login = { user: 'ada', grants: await teamServer.grantsOf('ada') }
   */
  grantsOf(this: void, user: string, own?: readonly TicketGrant[]): Promise<readonly TicketGrant[]>
  /**
   * Resolves to a user's role, and to `undefined` for a non-member or an unknown team.
   *
   * @example const isAdmin = (await teamServer.roleOf('flat', 'ada')) === 'admin'
   */
  roleOf(this: void, team: string, user: string): Promise<RoleOf<Rules> | undefined>
  /**
   * Resolves to the teams of a user, in the order of joining.
   *
   * @example const [first] = await teamServer.teamsOf('ada')
   */
  teamsOf(this: void, user: string): Promise<readonly TeamInfo<Rules>[]>
  /**
   * Resolves to the members of a team. An unknown team has none.
   *
   * @example const members = await teamServer.members('flat')
   */
  members(this: void, team: string): Promise<readonly TeamMember<Rules>[]>
  /**
   * Founds a team with `user` as its admin, and resolves to its id. A chosen `id` has up to 36 letters,
   * digits, `_` and `-`. A second call with that id and that user changes nothing.
   *
   * @example await teamServer.found('ada', 'The office', { id: 'office' })
   */
  found(
    this: void,
    user: string,
    name: string,
    options?: { readonly id?: string | undefined }
  ): Promise<string>
  /**
   * Adds one user or several to a team, or gives them this role if they are members already. It
   * leaves out those who are erased, and then rejects with the refusal `'erased user'`.
   *
   * @example await teamServer.add('flat', ['ben', 'cara'], 'member')
   */
  add(
    this: void,
    team: string,
    users: string | readonly string[],
    role: RoleOf<Rules>
  ): Promise<void>
  /**
   * Removes a user from a team, if they are a member.
   *
   * @example await teamServer.remove('flat', 'ben')
   */
  remove(this: void, team: string, user: string): Promise<void>
  /**
   * Makes an invitation, as for a mail.
   *
   * @example const { code } = await teamServer.invite('flat', 'member')
   */
  invite(
    this: void,
    team: string,
    role: RoleOf<Rules>,
    options?: TeamInviteOptions
  ): Promise<NewInvitation>
  /**
   * Ends an invitation.
   *
   * @example await teamServer.withdraw('flat', (await teamServer.invite('flat', 'member')).id)
   */
  withdraw(this: void, team: string, id: string): Promise<void>
  /**
   * Checks a *guest pass*, the text that `guestPass` makes from an invitation's code. Use it to let
   * only invited people sign up. Resolves to true until the invitation expires or is withdrawn.
   *
   * @example const maySignUp = await teamServer.isGuestPass('the value of a cookie')
   */
  isGuestPass(this: void, pass: string | null | undefined): Promise<boolean>
  /**
   * Gives a team another name.
   *
   * @example await teamServer.rename('flat', 'Our flat')
   */
  rename(this: void, team: string, name: string): Promise<void>
  /**
   * Removes all members of a team. Some seconds later, a back end erases its lists and files.
   *
   * @example await teamServer.delete('flat')
   */
  delete(this: void, team: string): Promise<void>
  /**
   * Gives a team a quota of its own, as for a paid plan. With `undefined`, it has `teamBytesMax`
   * again. A lower quota deletes nothing. Fails with `ERR_NOT_FOUND` for an unknown team, and with
   * `ERR_USAGE` if the rules lack the option `space`.
   *
   * @example await teamServer.setSpace('flat', 10_000_000_000)
   */
  setSpace(this: void, team: string, bytesMax: number | undefined): Promise<void>
  /**
   * Resolves to the bytes that a team takes, and to its quota. Fails as `setSpace` does.
   *
   * @example const { bytes, bytesMax } = await teamServer.spaceOf('flat')
   */
  spaceOf(this: void, team: string): Promise<Space>
  /**
   * Stops this back end's background work, such as erasing the lists and files of deleted teams.
   * Another back end, or the next start, goes on with that work.
   *
   * @example teamServer.stop()
   */
  stop(this: void): void
}
