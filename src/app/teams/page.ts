/**
 * The client side of teams: a live list of the user's teams, and the calls that change them by
 * sending actions to a back end. A team that she creates (*founds*) is shown optimistically, also
 * offline, while its action waits.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { until, type Live } from '../../store/support/live.ts'
import { isSameData } from '../../store/support/same-data.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { actionsOf } from '../actions/calls.ts'
import type { Actions } from '../actions/types.ts'
import type { OpenModel, PageUser } from '../model/checked-model.ts'
import { following } from '../runtime/work.ts'
import { liveSpace } from '../quota/page.ts'
import type { SpaceState } from '../model/quota-types.ts'
import { teamsMaxOf } from '../members/grants.ts'
import { generationOf, newTeamId, userGroup } from '../model/ids.ts'
import { checkedInput, type Input } from './inputs.ts'
import { proofOf } from './invitations.ts'
import { errorOf, errorOfReason } from '../model/refusals.ts'
import { checkedRules, type CheckedRules, type AppRules } from '../model/rules.ts'
import { aboutId, actionName, membersIn, teamListOf } from '../members/stored.ts'
import {
  canInTeam,
  canOutsideTeams,
  questionOf,
  teamOf,
  type TeamFacts,
  type TeamDependencies
} from './team.ts'
import { ticketedTeams, type Ticketed } from './ticketed-teams.ts'
import type { MembersState, Team, Teams, TeamsState } from '../members/types.ts'

/** A session, or any peer whose ticket has the user's grants and `actionGrants`. */
export interface TeamSession {
  readonly peer: Peer
  readonly user: string
}

const opened = new WeakMap<Peer, WeakMap<AppRules, Map<string, Teams>>>()

/**
 * Returns the teams of a session's user. Each call with the same session and rules returns the same
 * object. Call it when the page opens, so that the device has the teams when it is offline. With a
 * model, each team has its collections, and the type `TeamOf<typeof model>`.
 *
 * @example const own = teamsOf(session, rules)
 */
export function teamsOf<Rules extends AppRules>(session: TeamSession, rules: Rules): Teams<Rules> {
  const { peer, user } = Object(session) as Partial<TeamSession>
  if (typeof peer?.collection !== 'function' || user === undefined)
    throw new StoreError('ERR_OPTIONS', 'teamsOf needs a session, or { peer, user }.')
  const checked = checkedRules(rules)
  const ofPeer = opened.get(peer) ?? new WeakMap<AppRules, Map<string, Teams>>()
  const ofRules = ofPeer.get(rules) ?? new Map<string, Teams>()
  const teams = ofRules.get(user) ?? new PageTeams(peer, user, checked)
  opened.set(peer, ofPeer.set(rules, ofRules.set(user, teams)))
  return teams as unknown as Teams<Rules>
}

class PageTeams implements Teams, TeamDependencies {
  readonly rules: CheckedRules
  readonly user: string
  readonly opened: OpenModel | undefined
  readonly mine: undefined
  readonly everyone: undefined
  readonly #peer: Peer
  readonly #actions: Actions
  /** The memberships that the device's *ticket*, its signed access token, already grants. */
  readonly #ticketed: Live<Ticketed>
  readonly #live: Live<TeamsState>
  readonly #signal: AbortSignal
  readonly #members = new Map<string, Live<MembersState>>()
  readonly #spaces = new Map<string | undefined, Live<SpaceState>>()
  #state: TeamsState = { teams: [], isKnown: false, isFull: false, error: undefined }
  /** The snapshots from which `#state` was computed. */
  #sources: { readonly ticketed: Ticketed; readonly waiting: unknown } | undefined

  constructor(peer: Peer, user: string, rules: CheckedRules) {
    this.rules = rules
    this.user = user
    this.opened = rules.model?.open(peer)
    if (this.opened !== undefined) this.opened.page = this.#pageUser()
    // `mine` and `everyone` are the user's private collections and the public ones. Their types
    // depend on the model, so they are declared as `undefined` here, and the cast in `teamsOf`
    // gives them their real types.
    this.mine = this.opened?.user(user) as undefined
    this.everyone = this.opened?.everyone as undefined
    this.#peer = peer
    this.#actions = actionsOf(peer, user)
    this.#signal = abortOnStop(peer).signal
    this.#ticketed = ticketedTeams(peer, user, rules)
    // `following` makes a live value that is computed again whenever one of its sources changes.
    this.#live = following([this.#ticketed, this.#actions.live()], () => this.#currentState())
  }

  readonly live: Teams['live'] = () => this.#live

  readonly space: Teams['space'] = () => this.spaceOf(undefined)

  readonly can: Teams['can'] = (verb, collection, entry, field) =>
    canOutsideTeams(this, collection, questionOf(verb, entry, field))

  readonly found: Teams['found'] = async name => {
    if (this.rules.roles.size === 0) throw errorOf('no roles declared')
    const { foundedMax = Infinity } = this.rules.space ?? {}
    if (foundedMax === 0) throw errorOf('no founding')
    // Her ticket lets the user write to new teams whose ids begin with her hash and her
    // *generation*, a number that the server can raise to end that right (`../model/ids.ts`). The
    // generation comes with the ticket, so this waits for the ticket. If the device is offline at
    // its first start, the wait ends with `error` set. The team is then founded with the first
    // generation.
    await until(
      this.#ticketed,
      ({ isKnown, error }) => isKnown || error !== undefined,
      this.#signal
    )
    if (this.#currentState().isFull) throw errorOf('too many teams')
    // This counts only the founded teams that she is still in. The server also counts those that
    // she has left.
    const founded = this.#currentState().teams.filter(
      ({ id }) => generationOf(id, this.user) !== undefined
    )
    if (founded.length >= foundedMax) throw errorOf('too many founded')
    const team = newTeamId(this.user, this.#ticketed.snapshot().generation)
    await this.#send({ type: 'found', team, name })
    return team
  }

  readonly join: Teams['join'] = async code => {
    const proof = proofOf(code, this.user)
    await this.ask({ type: 'join', ...proof })
    return proof.team
  }

  /** Sends a change, and waits for its answer and for the renewed ticket. Throws a refusal. */
  async ask(input: Input): Promise<void> {
    const id = await this.#send(input)
    const { refusal } = await this.#actions.answer(id)
    if (refusal === undefined) return until(this.#ticketed, now => !now.isRenewing, this.#signal)
    // The caller gets the refusal, so the session need not list it as a problem. If the page is
    // reloaded before the answer, this line never runs, and the session does list the refusal.
    await this.#actions.dismiss(id).catch(() => undefined)
    throw errorOfReason(refusal.reason)
  }

  members(team: string): Live<MembersState> {
    const members = this.#members.get(team) ?? this.#liveMembers(team)
    this.#members.set(team, members)
    return members
  }

  /** Without a team, it is the space of the user's private data. */
  spaceOf(team: string | undefined): Live<SpaceState> {
    const kind = team === undefined ? 'user' : 'team'
    const id = team ?? userGroup(this.user)
    const space = this.#spaces.get(team) ?? liveSpace(this.#peer, this.rules.space, kind, id)
    this.#spaces.set(team, space)
    return space
  }

  #pageUser(): PageUser {
    const teamWith = (id: string): Team | undefined =>
      this.#currentState().teams.find(each => each.id === id)
    return {
      user: this.user,
      roleIn: id => teamWith(id)?.role,
      can: (id, collection, question) => {
        if (id === undefined) return canOutsideTeams(this, collection, question)
        const team = teamWith(id)
        return team !== undefined && canInTeam(this, team, collection, question)
      }
    }
  }

  /**
   * Sends a change as an action. It waits for this device's earlier uploads only if the user leaves
   * the team or changes her own role, because those uploads need the rights that she has now. Any
   * other change, such as a join or the removal of another member, does not wait for them.
   */
  #send(input: Input): Promise<string> {
    const waitForFiles = 'user' in input && input.user === this.user
    return this.#actions.send(actionName, checkedInput(input), { waitForFiles })
  }

  /**
   * Returns the user's teams. Whatever has not changed stays the same object, so that a page does
   * not draw it again: each team, the array of teams, and the whole state.
   */
  #currentState(): TeamsState {
    const ticketed = this.#ticketed.snapshot()
    const { waiting } = this.#actions.live().snapshot()
    if (this.#sources?.ticketed === ticketed && this.#sources.waiting === waiting)
      return this.#state
    this.#sources = { ticketed, waiting }
    const { isKnown, error } = ticketed
    const old = this.#state
    const oldTeams = new Map(old.teams.map(team => [team.id, team]))
    const teams = this.#factsOfTeams(ticketed, waiting).map(each => {
      const team = oldTeams.get(each.id)
      return team !== undefined && hasFacts(team, each) ? team : teamOf(this, each)
    })
    const hasSameTeams =
      teams.length === old.teams.length && teams.every((team, at) => team === old.teams[at])
    if (hasSameTeams && isKnown === old.isKnown && error === old.error) return old
    this.#state = {
      teams: hasSameTeams ? old.teams : teams,
      isKnown,
      isFull: teams.length >= teamsMaxOf(this.rules),
      error
    }
    return this.#state
  }

  /** Lists the teams of the ticket, and then the new teams whose action `found` still waits. */
  #factsOfTeams(
    { memberships }: Ticketed,
    waiting: readonly { readonly name: string; readonly input: unknown }[]
  ): readonly TeamFacts[] {
    const teamsMax = teamsMaxOf(this.rules)
    const facts = new Map<string, TeamFacts>(
      memberships.map(({ id, name, role }, at) => [
        id,
        { id, name, role, isNew: false, isBeyondLimit: at >= teamsMax }
      ])
    )
    for (const action of waiting) {
      const input = action.name === actionName ? (action.input as Input) : undefined
      if (input?.type !== 'found' || facts.has(input.team)) continue
      const { team: id, name } = input
      facts.set(id, { id, name, role: this.rules.founderRole, isNew: true, isBeyondLimit: false })
    }
    return [...facts.values()]
  }

  /** A new team has no stored list of members yet, so its founder is shown as its only member. */
  #liveMembers(team: string): Live<MembersState> {
    const rows = teamListOf(this.#peer, team).live()
    let last: { snapshot: unknown; isNew: boolean; state: MembersState } | undefined
    return following([rows, this.#live], () => {
      const snapshot = rows.snapshot()
      const isNew = this.#currentState().teams.some(each => each.id === team && each.isNew)
      if (last?.snapshot === snapshot && last.isNew === isNew) return last.state
      const { entries, isKnown, error } = snapshot
      const { invitations = [] } = entries.find(({ id }) => id === aboutId)?.value ?? {}
      const founder = { user: this.user, role: this.rules.founderRole, isLastAdmin: true }
      const nowMs = realEnvironment.wallMs()
      const state = isNew
        ? { members: [founder], invitations: [], isKnown: true, error: undefined }
        : {
            members: membersIn(this.rules, entries),
            invitations: invitations.filter(({ expiresAt }) => expiresAt > nowMs),
            isKnown,
            error
          }
      last = { snapshot, isNew, state }
      return state
    })
  }
}

function hasFacts({ id, name, role, isNew, isBeyondLimit }: Team, facts: TeamFacts): boolean {
  return isSameData({ id, name, role, isNew, isBeyondLimit }, facts)
}
