/**
 * Runs `dynamesh demo`, a whole cluster on one machine: servers (*edges*) as processes of their
 * own, and a web server for the page. Everything a demo owns is here, so that stopping it leaves
 * nothing behind but the data.
 *
 * A server's *plan* has its name, its ports and, once it has run, its peer id. The plans are saved
 * in the demo's folder as its *layout* (`layout.ts`), so the next run uses the same addresses.
 */
import { X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Relay } from '../../../entry/relay.ts'
import { isGeneratedSecret } from '../../../store/engine/input/secret.ts'
import { inviteOf } from '../../../store/engine/invite/invite.ts'
import { controlClient } from '../../access/control/client.ts'
import { EdgeProcess } from './edge-process.ts'
import type { LanInvite } from './lan-invite.ts'
import { lanHosts, type Lan } from './lan.ts'
import {
  demoHost,
  demoSecret,
  layoutSaver,
  planEdges,
  readLayout,
  saveLayout,
  type EdgePlan
} from './layout.ts'
import { pageFolder } from './page-folder.ts'
import { defaultPagePort, openPageServer } from './page-port.ts'
import { groupMailbox, relayPath, startPageRelay } from './page-relay.ts'
import type { PageConfig, PageServer, PageSource } from './page-server.ts'
import { ServerSwitch } from './server-switch.ts'

/** What a demo is made of. */
export interface DemoOptions {
  readonly folder: string
  readonly cluster: string
  /** The number of servers. With 0, the browsers meet at a relay, and each stores everything. */
  readonly peers: number
  /** Serves the page to other devices too. */
  readonly isOnLan: boolean
  /** Port of the page; `undefined` for the default or the next free one. */
  readonly port: number | undefined
  readonly note: (text: string) => void
  /** Starting is given up when it aborts. */
  readonly signal: AbortSignal
}

export class Demo {
  readonly edges: readonly EdgeProcess[]
  readonly #options: DemoOptions
  readonly #secret: string
  #page: PageServer | undefined
  #lan: Lan | undefined
  #relay: Relay | undefined
  #cluster: string
  #isReady = false

  private constructor(plans: readonly EdgePlan[], secret: string, options: DemoOptions) {
    this.#options = options
    this.#secret = secret
    this.#cluster = options.cluster
    const environment = {
      cluster: options.cluster,
      secret,
      joinOf: (plan: EdgePlan) => plans.filter(other => other !== plan).flatMap(joinAddress),
      relay: () => this.#relay?.url,
      note: options.note,
      ready: layoutSaver(options.folder, plans)
    }
    this.edges = plans.map(plan => new EdgeProcess(plan, environment))
  }

  /** Starts a demo; what was already started is stopped again when something fails. */
  static async start(options: DemoOptions): Promise<Demo> {
    await refuseIfRunning(options.folder, options.signal)
    const plans = await planEdges(options.folder, options.peers)
    // A run without servers saves no layout, so the next run with servers finds their old ports.
    if (plans.length > 0) await saveLayout(options.folder, plans)
    const demo = new Demo(plans, await demoSecret(options.folder), options)
    const giveUp = (): void => demo.kill()
    options.signal.addEventListener('abort', giveUp, { once: true })
    try {
      await demo.#startPage()
      await demo.#startEdges()
      demo.#isReady = true
    } catch (error) {
      await demo.stop()
      throw options.signal.aborted
        ? new StoreError('ERR_ABORTED', 'Interrupted while the demo was starting.', {
            cause: error
          })
        : error
    } finally {
      options.signal.removeEventListener('abort', giveUp)
    }
    return demo
  }

  /** Address of the page, or `undefined` when the page was not built. */
  get url(): string | undefined {
    return this.#page === undefined ? undefined : `http://localhost:${this.#page.port}`
  }

  get cluster(): string {
    return this.#cluster
  }

  /** The links for other devices, or `undefined` without `--lan`. */
  get lanInvite(): LanInvite | undefined {
    if (this.#lan === undefined) return undefined
    return {
      links: this.#lanUrls.map(url => `${url}#demo=${this.#secret}`),
      fingerprint: new X509Certificate(this.#lan.pem).fingerprint256
    }
  }

  get #lanUrls(): readonly string[] {
    return this.#lan?.hosts.map(host => `https://${host}:${this.#page?.port ?? 0}/`) ?? []
  }

  /** Stops everything and waits until it has ended. */
  async stop(): Promise<void> {
    await Promise.all([
      this.#relay?.stop(),
      this.#page?.close(),
      ...this.edges.map(edge => edge.stop())
    ])
  }

  /** Ends the processes at once. */
  kill(): void {
    for (const edge of this.edges) edge.kill()
  }

  async #startPage(): Promise<void> {
    const { folder, isOnLan, note, peers, port } = this.#options
    const needsRelay = isOnLan || peers === 0
    const files = await pageFolder()
    if (files === undefined) {
      const notBuilt = 'the page is not built (`npm run build` builds it)'
      if (needsRelay)
        throw new StoreError('ERR_USAGE', `${notBuilt}; --lan and --serverless need it.`)
      return note(`${notBuilt}; the peers run without it`)
    }
    if (needsRelay && !isGeneratedSecret(this.#secret))
      throw new StoreError(
        'ERR_SECRET_REQUIRED',
        `--lan and --serverless need a generated secret, and that in ${folder} is not. Choose a new folder with --data.`
      )
    if (isOnLan) {
      const hosts = lanHosts()
      const { demoCertificate } = await import('./certificate.ts')
      this.#lan = { hosts, pem: await demoCertificate(folder, hosts) }
    }
    const servers = new ServerSwitch(this.edges)
    const source: PageSource = {
      config: () => this.#pageConfig(),
      switchServer: path => servers.serve(path)
    }
    this.#page = await openPageServer(files, port, defaultPagePort, source, this.#lan)
    if (!needsRelay) return
    if (peers === 0)
      this.#cluster = inviteOf(this.#secret, { relays: `${this.url}${relayPath}` }).cluster
    const mailboxes =
      peers === 0 ? await groupMailbox(folder, this.#secret, this.#cluster) : undefined
    this.#relay = await startPageRelay(this.#page, this.#lanUrls, mailboxes)
  }

  /**
   * A server's address includes its peer id, which is known only once it has run. So in a new demo
   * the first server starts alone, and the others then join by its address. In later runs all start
   * at once.
   */
  async #startEdges(): Promise<void> {
    const [first, ...others] = this.edges
    if (first === undefined) return
    const isNew = first.plan.peerId === undefined
    if (isNew) await first.start()
    const results = await Promise.allSettled(
      (isNew ? others : this.edges).map(edge => edge.start())
    )
    const failed = results.find(result => result.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }

  #pageConfig(): PageConfig {
    const config = {
      cluster: this.#cluster,
      secret: this.#secret,
      peers: this.edges.map(({ plan: { name, peerId } }) => ({ name, peerId }))
    }
    // A tab keeps the first usable configuration that it gets, so that must have the ids and
    // addresses of all servers. An empty `join` without `relays` makes the tab wait and ask again.
    if (!this.#isReady) return { ...config, join: [] }
    return {
      ...config,
      join: this.edges.flatMap(edge =>
        edge.addresses.filter(address => /\/ws(\/|$)/.test(address))
      ),
      relays: this.#relay && [relayPath],
      ...(this.edges.length === 0 && { replicas: 'all', mailbox: true }),
      ...(this.edges.length > 1 && { switchesServers: true }),
      lanUrl: this.#lanUrls[0]
    }
  }
}

function joinAddress({ port, peerId }: EdgePlan): readonly string[] {
  return peerId === undefined ? [] : [`/ip4/${demoHost}/tcp/${port}/p2p/${peerId}`]
}

/**
 * Throws if a demo runs on the folder. Every server is asked, because the demo's page has switches
 * that may have stopped all servers but one.
 */
async function refuseIfRunning(folder: string, signal: AbortSignal): Promise<void> {
  const names = new Set(['edge-1', ...(await readLayout(folder)).keys()])
  const isRunning = async (name: string): Promise<boolean> => {
    const client = await controlClient(join(folder, name), { signal })
    return client.status().then(
      () => true,
      () => false
    )
  }
  if ((await Promise.all([...names].map(isRunning))).includes(true))
    throw new StoreError(
      'ERR_STORE_LOCKED',
      `A demo is already running on ${folder}. Stop it, or give this one a folder of its own with --data.`
    )
}
