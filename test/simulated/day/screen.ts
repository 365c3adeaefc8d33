/** The app in one page: what it shows, and what the ledger makes of that. */
import { Doc } from 'yjs'
import { syncDoc, type SyncedDoc } from '../../../src/entry/yjs.ts'
import type { App, Problem } from './app.ts'
import { tokensIn, type Account, type Ledger, type Work } from './ledger.ts'
import { documentKey, entriesOf, lists } from './model.ts'
import type { Page } from './page.ts'

export class Screen {
  readonly page: Page
  readonly app: App
  readonly account: Account
  readonly doc = new Doc()
  readonly synced: SyncedDoc | undefined
  readonly #ledger: Ledger
  #listed: readonly Work[] = []

  constructor(page: Page, app: App) {
    const { scene, ledger } = page.device.world
    const { peer } = app
    this.page = page
    this.app = app
    this.account = page.device.accountOf(app.user)
    this.#ledger = ledger
    peer.stopped().subscribe(reason => {
      if (reason === undefined) return
      page.note(`its peer has stopped: ${reason.message}`)
      page.screen = undefined
      if (page.device.signingOut !== page) page.after(1000, () => page.reloadLater(0))
    })
    if (peer.stopped().snapshot() !== undefined) return
    // Yjs draws this number from a source that it has taken before there were realms.
    this.doc.clientID = scene.random.uint32()
    this.synced = syncDoc(peer, documentKey, this.doc)
    for (const list of lists)
      entriesOf(peer, list)
        .live()
        .subscribe(() => undefined)
    app.problems.subscribe(problems => this.#list(problems))
    app.state.subscribe(state => {
      page.note(`says "${state}"`)
      this.look()
    })
  }

  /** The user looks at the state. */
  look(): void {
    if (!this.page.isOver && this.app.state.snapshot() === 'on the server')
      this.#ledger.saysOnTheServer(this.account, this.page)
  }

  /** The work that a problem stands for. A refused value has the edits before it too. */
  workOf({ bytes, path }: Problem): readonly Work[] {
    const tokens = bytes.flatMap(tokensIn)
    return this.#ledger.all.filter(
      work =>
        (tokens.includes(work.token) || (path !== undefined && work.path === path)) &&
        this.#ledger.isAtRisk(work)
    )
  }

  #list(problems: readonly Problem[]): void {
    if (this.page.isOver) return
    const listed = problems.flatMap(problem => this.workOf(problem))
    if (listed.length + this.#listed.length > 0)
      this.page.note(`lists as refused: ${listed.map(({ token }) => token).join(' ')}`)
    for (const work of this.#listed) work.listedUntilMs = this.page.device.world.scene.nowMs
    for (const work of listed) work.listedUntilMs = Infinity
    this.#listed = listed
  }
}
