/** The app in one page: what it shows, and what the ledger makes of that. */
import { Doc } from 'yjs'
import type { Session, SessionProblem } from '../../../../src/app/session/types.ts'
import { syncDoc, type SyncedDoc } from '../../../../src/entry/yjs.ts'
import type { Live, LiveEntries } from '../../../../src/entry/public.ts'
import { teamsOf, type Teams } from '../../../../src/entry/teams.ts'
import { bytesOf } from './app.ts'
import { tokensIn, waitsForCopy, type Account, type Ledger, type Work } from './ledger.ts'
import { documentKey, entriesOf, lists, tasksOf } from './model.ts'
import { models, type Order, type Version } from './orders/model.ts'
import { officeOf } from './orders/steps.ts'
import type { Page } from './page.ts'
import { collections, invitationEntriesIn, rules, spotOfKey } from './teams/model.ts'
import { runErrand, type StepName } from './work.ts'

export class Screen {
  readonly page: Page
  readonly session: Session
  readonly account: Account
  /** Of the app, as the page has loaded it. */
  readonly version: Version
  readonly doc = new Doc()
  readonly tasks: Live<LiveEntries<{ title: string }>>
  /** Set while the document can be edited. */
  synced: SyncedDoc | undefined
  /** Set on a day with teams. */
  teams: Teams<typeof rules> | undefined
  /** Set on a day with rules. */
  orders: Live<LiveEntries<Order>> | undefined
  readonly #ledger: Ledger
  #listed = ''

  constructor(page: Page, session: Session) {
    this.page = page
    this.session = session
    this.account = page.device.accountOf(session.user)
    this.version = page.device.world.referee.version
    this.tasks = tasksOf(session.peer).live()
    this.#ledger = page.device.world.ledger
  }

  show(): void {
    const { page, session } = this
    const { peer } = session
    peer.stopped().subscribe(reason => {
      if (reason === undefined) return
      page.note(`its peer has stopped: ${reason.message}`)
      page.screen = undefined
      if (page.device.signingOut !== page) page.after(1000, () => page.reloadLater(0))
    })
    if (page.screen === undefined) return
    // Yjs draws this number from a source that it has taken before there were realms.
    this.doc.clientID = page.device.world.scene.random.uint32()
    this.synced = syncDoc(peer, documentKey, this.doc)
    for (const list of lists)
      entriesOf(peer, list)
        .live()
        .subscribe(() => undefined)
    this.tasks.subscribe(() => undefined)
    if (page.device.world.scene.hasTeams) this.#showTeams()
    session.problems().subscribe(problems => this.#list(problems))
    session.sync().subscribe(state => {
      page.note(`says "${state}"`)
      this.look()
    })
  }

  /** The user types into a field as soon as the page shows one. */
  typeSoon(): void {
    const { page, tasks } = this
    const { scene } = page.device.world
    let hasBegun = false
    page.input(() =>
      tasks.subscribe(({ entries }) => {
        if (hasBegun || entries.length === 0 || scene.isEnding) return
        hasBegun = true
        page.input(() => scene.watch(runErrand(this, ['retitle'])))
      })
    )
  }

  run(errand: readonly StepName[]): void {
    this.page.device.world.scene.watch(runErrand(this, errand))
  }

  /** The user looks at the state. */
  look(): void {
    if (this.page.screen === this && this.session.sync().snapshot() === 'on the server')
      this.#ledger.saysOnTheServer(this.account, this.page)
  }

  /** The work that a problem stands for. A refused value has the edits before it too. */
  workOf(problem: SessionProblem): readonly Work[] {
    const tokens = bytesOf(problem).flatMap(tokensIn)
    const isMeant = ({
      kind,
      token,
      path,
      deletes,
      page,
      acceptedAtMs,
      team,
      place
    }: Work): boolean => {
      if (problem.kind === 'file')
        return (
          path === problem.file.path && (deletes !== undefined) === (problem.file.kind === 'delete')
        )
      if (problem.kind !== 'document') return tokens.includes(token)
      const spot = spotOfKey(problem.key)
      if (team !== spot?.team || place?.split('~')[1] !== spot?.author) return false
      return kind === 'text' && page === this.page && acceptedAtMs === undefined
    }
    const atRisk = this.#ledger.all.filter(work => this.#ledger.isAtRisk(work))
    const meant = atRisk.filter(isMeant)
    return atRisk.filter(work => meant.some(each => each === work || waitsForCopy(work, each)))
  }

  /** The page follows the members and the lists of each team, as far as it may read them. */
  #showTeams(): void {
    const following = new Map<string, () => void>()
    const { hasRules, showsEntries } = this.page.device.world.scene
    this.teams = teamsOf<typeof rules>(
      this.session,
      hasRules ? (models[this.version] as never) : rules
    )
    this.teams.live().subscribe(({ teams }) => {
      this.page.note(`shows the teams ${teams.map(({ id, role }) => `${id} ${role}`).join(', ')}`)
      const wanted = new Map<string, () => Live<unknown>>()
      for (const team of teams) {
        wanted.set(team.id, team.members)
        for (const name of collections.filter(each => showsEntries && team.can('read', each)))
          wanted.set(team.id + name, () =>
            invitationEntriesIn(this.session.peer, name, team.id).live()
          )
      }
      const office = hasRules ? officeOf(this) : undefined
      if (office !== undefined) wanted.set('orders', () => (this.orders = office.orders.live()))
      for (const [name, stop] of following) if (!wanted.has(name) && following.delete(name)) stop()
      for (const [name, open] of wanted)
        if (!following.has(name))
          following.set(
            name,
            open().subscribe(() => undefined)
          )
    })
  }

  #list(problems: readonly SessionProblem[]): void {
    if (this.page.screen !== this) return
    // A role with limits can never bring another's edit of an order back.
    const listed = problems
      .flatMap(problem => this.workOf(problem))
      .filter(({ collection, account }) => collection !== 'orders' || account === this.account)
    const line = listed.map(({ token }) => token).join(' ')
    if (line !== this.#listed) this.page.note(`lists as refused: ${line}`)
    this.#listed = line
    this.#ledger.lists(this.account, listed)
  }
}
