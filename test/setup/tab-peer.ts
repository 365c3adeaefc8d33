/** A peer in a real Chromium tab. */
import { createWriteStream, type WriteStream } from 'node:fs'
import type { BrowserContext, Page } from 'playwright'
import { StoreError, type ErrorCode, type WriteOutcome } from '../../src/dynamo/core/errors.ts'
import type {
  DeleteOptions,
  GetOptions,
  MemberInfo,
  PeerStatus,
  PutOptions,
  ValueInput
} from '../../src/entry/nodejs.ts'
import type { StorageRow } from '../../src/dynamo/ports/storage.ts'
import type { CartItem } from './cart.ts'
import { liveBytes } from './processes/inspector.ts'
import type { PlainAnswer, tabFunctions } from './tab-script.ts'
import type {
  DeleteAnswer,
  MemorySample,
  ReadAnswer,
  StoredKeys,
  TestPeer,
  WriteAnswer
} from './test-peer.ts'

type TabFunctions = typeof tabFunctions

export interface TabSettings {
  readonly name: string
  readonly cluster: string
  readonly join: readonly string[]
  readonly url: string
  /** Where a long run keeps the peer's log. */
  readonly logFile?: string
}

export class TabPeer implements TestPeer {
  readonly name: string
  readonly complaints: string[] = []
  readonly #browser: BrowserContext
  readonly #settings: TabSettings
  readonly #log: WriteStream | undefined
  #page: Page | undefined
  #peerId = ''
  #isServing = false
  #startedAtMs = 0
  #life = 0

  constructor(browser: BrowserContext, settings: TabSettings) {
    this.name = settings.name
    this.#browser = browser
    this.#settings = settings
    this.#log =
      settings.logFile === undefined
        ? undefined
        : createWriteStream(settings.logFile, { flags: 'a' })
  }

  get isServing(): boolean {
    return this.#isServing
  }

  get peerId(): string {
    return this.#peerId
  }

  /**
   * Opens or reopens the tab. A new tab takes the lowest free database, so the browser must first
   * notice that the old tab is gone.
   */
  async open(): Promise<void> {
    const page = await this.#newPage()
    await page.evaluate(
      lock => navigator.locks.request(lock, () => undefined),
      `dynamesh:${this.name}`
    )
    await this.#start()
  }

  /** Opens a further tab of the same page, while this one stays open. */
  async another(): Promise<TabPeer> {
    const other = new TabPeer(this.#browser, this.#settings)
    await other.#newPage()
    await other.#start()
    return other
  }

  /** Reloads the tab as a user would. */
  async reload(): Promise<void> {
    this.#isServing = false
    await this.#collectErrors()
    await this.#shown().reload()
    await this.#start()
  }

  /** Closes the tab as a user would. */
  async close(): Promise<void> {
    this.#isServing = false
    await this.#collectErrors()
    await this.#shown().close()
  }

  /** Kills the tab's process, then closes the crashed tab. */
  async crash(): Promise<void> {
    this.#isServing = false
    const page = this.#shown()
    const crashed = new Promise<void>(resolve => page.once('crash', () => resolve()))
    const session = await this.#browser.newCDPSession(page)
    session.send('Page.crash').catch(() => {})
    await crashed
    await page.close()
  }

  async get(key: string, options: GetOptions = {}): Promise<ReadAnswer> {
    const { values, siblings, context } = resultOf(await this.#request('get', key, options))
    return { values: values.map(fromText), siblings, context: fromText(context) }
  }

  async put(
    key: string,
    context: Uint8Array | undefined,
    value: ValueInput,
    options: PutOptions = {}
  ): Promise<WriteAnswer> {
    const written = resultOf(
      await this.#request('put', key, context && toText(context), toText(value), options)
    )
    return { ...written, context: fromText(written.context) }
  }

  async addToCart(
    id: string,
    item: CartItem,
    options: { readonly timeoutMs?: number } = {}
  ): Promise<WriteAnswer> {
    const written = resultOf(await this.#request('addToCart', id, item, options))
    return { ...written, context: fromText(written.context) }
  }

  async delete(
    key: string,
    context: Uint8Array | undefined,
    options: DeleteOptions = {}
  ): Promise<DeleteAnswer> {
    const deleted = resultOf(
      await this.#request('delete', key, context && toText(context), options)
    )
    return { ...deleted, context: fromText(deleted.context) }
  }

  status(): Promise<PeerStatus> {
    return this.#call('status')
  }

  members(): Promise<readonly MemberInfo[]> {
    return this.#call('members')
  }

  cutNetwork(isCut: boolean): Promise<void> {
    return this.#call('cutNetwork', isCut)
  }

  async keys(): Promise<StoredKeys> {
    return new Map(await this.#call('keys'))
  }

  async memory(): Promise<MemorySample> {
    const ageMs = performance.now() - this.#startedAtMs
    const life = this.#life
    const session = await this.#browser.newCDPSession(this.#shown())
    const heapBytes = await liveBytes(method =>
      session.send(method as 'HeapProfiler.collectGarbage')
    )
    await session.detach()
    return { life, ageMs, heapBytes, residentBytes: undefined }
  }

  async stop(): Promise<void> {
    this.#isServing = false
    await this.#collectErrors()
    await this.#call('stop')
  }

  async rows(): Promise<readonly StorageRow[]> {
    const rows = await this.#call('rows', this.name)
    return rows.map(([key, value]) => ({ key: fromText(key), value: fromText(value) }))
  }

  async #newPage(): Promise<Page> {
    const page = await this.#browser.newPage()
    this.#page = page
    page.on('pageerror', error => this.complaints.push(`uncaught: ${error.stack ?? error.message}`))
    if (this.#log !== undefined)
      page.on('console', message =>
        this.#log?.write(`${new Date().toISOString()} ${message.text()}\n`)
      )
    await page.goto(this.#settings.url)
    return page
  }

  async #start(): Promise<void> {
    const { cluster, join } = this.#settings
    await this.#shown().waitForFunction(() => 'tabFunctions' in globalThis)
    this.#peerId = await this.#call('start', cluster, join, this.name, this.#log !== undefined)
    this.#startedAtMs = performance.now()
    this.#life++
    this.#isServing = true
  }

  async #collectErrors(): Promise<void> {
    for (const text of await this.#call('broken')) this.complaints.push(`reported: ${text}`)
  }

  #shown(): Page {
    if (this.#page === undefined) throw new Error(`${this.name} was never opened`)
    return this.#page
  }

  /** A client call. The tab may go away while it is in flight. */
  async #request<Name extends 'get' | 'put' | 'delete' | 'addToCart'>(
    name: Name,
    ...words: Parameters<TabFunctions[Name]>
  ): Promise<Awaited<ReturnType<TabFunctions[Name]>>> {
    try {
      return await this.#call(name, ...words)
    } catch (cause) {
      throw new StoreError('ERR_CLOSED', `The tab went away: ${String(cause)}`, {
        outcome: 'indeterminate',
        cause
      })
    }
  }

  async #call<Name extends keyof TabFunctions>(
    name: Name,
    ...words: Parameters<TabFunctions[Name]>
  ): Promise<Awaited<ReturnType<TabFunctions[Name]>>> {
    const answer: unknown = await this.#shown().evaluate(call, { name, words })
    return answer as Awaited<ReturnType<TabFunctions[Name]>>
  }
}

/**
 * Runs in the tab, and answers in a task of its own. V8's inspector holds the promise of a call only
 * weakly, also during the two microtasks between its fulfilment and the answer. If a busy peer runs
 * in between and causes a garbage collection, the call fails with "Promise was collected".
 */
async function call({
  name,
  words
}: {
  readonly name: string
  readonly words: readonly unknown[]
}): Promise<unknown> {
  const functions = Reflect.get(globalThis, 'tabFunctions') as Readonly<
    Record<string, (...given: readonly unknown[]) => unknown>
  >
  const answer = await functions[name]?.(...words)
  const { port1, port2 } = new MessageChannel()
  await new Promise(resolve => {
    port1.addEventListener('message', resolve)
    port1.start()
    port2.postMessage(undefined)
  })
  port1.close()
  return answer
}

function resultOf<Result>(answer: PlainAnswer<Result>): Result {
  if ('result' in answer) return answer.result
  const { code, outcome, message } = answer.failure
  throw new StoreError(code as ErrorCode, message, { outcome: outcome as WriteOutcome })
}

const toText = (value: ValueInput): string => Buffer.from(value).toString('base64url')
const fromText = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, 'base64url'))
