/**
 * The page of `npm run long -- proxies`. It counts in some lists and watches them, and notes what
 * its security policy blocks.
 */
import {
  counter,
  createPeer,
  type Peer,
  type PeerOptions,
  type StoreError
} from '../../../src/entry/browser.ts'

export interface Visit {
  readonly peer: Peer
  /** What the page's security policy has blocked. */
  readonly blocked: readonly string[]
  readonly errors: readonly string[]
  /** The edits that this page has made. */
  readonly made: number
  /** The sum of the counters that the watches show. */
  shown(): number
  hasAllLists(): boolean
  /** Edits five times a second, until `rest`. */
  work(): void
  rest(): Promise<void>
}

/** What has become of the calls of a greedy client: `served`, or the code of the error. */
export type Outcomes = Record<string, number>

export interface ShopPage {
  /** Reads and writes `perSecond` times a second, for as long as the page is open. */
  flood(options: PeerOptions, perSecond: number): Promise<Outcomes>
  visit(options: PeerOptions): Promise<Visit>
  /** Given by the test, in place of the site's route. */
  ticketOf(peerId: string): Promise<string>
}

/** Enough lists for each edge peer to be the first owner of some. */
const lists = 8
const blocked: string[] = []
addEventListener('securitypolicyviolation', event =>
  blocked.push(`${event.violatedDirective} ${event.blockedURI}`)
)

const start = (options: PeerOptions): Promise<Peer> =>
  createPeer({
    ...options,
    ticket: ({ peerId }) => (globalThis as unknown as ShopPage).ticketOf(peerId)
  })

async function flood(options: PeerOptions, perSecond: number): Promise<Outcomes> {
  const peer = await start({ ...options, retryOnOverload: false })
  const outcomes: Outcomes = {}
  const note = (outcome: string): void => void (outcomes[outcome] = (outcomes[outcome] ?? 0) + 1)
  let calls = 0
  setInterval(() => {
    const key = ['greed', String(calls++)] as const
    const call = calls % 2 === 0 ? peer.get(key, { r: 2 }) : peer.put(key, null, 'x', { w: 2 })
    call.then(
      () => note('served'),
      (error: unknown) => note((error as StoreError).code)
    )
  }, 1000 / perSecond)
  return outcomes
}

async function visit(options: PeerOptions): Promise<Visit> {
  const peer = await start(options)
  const counts = Array.from({ length: lists }, (_, list) =>
    peer.collection('count', { of: counter() }).in(String(list))
  )
  const lives = counts.map(count => count.live())
  for (const live of lives) live.subscribe(() => {})
  const errors: string[] = []
  /** The pace of a user. Nothing is waited for. */
  const editEveryMs = 200
  const resting = new AbortController()
  let [made, working] = [0, Promise.resolve()]
  const work = async (): Promise<void> => {
    while (!resting.signal.aborted) {
      await counts[made++ % lists]
        ?.update('n', (n = 0) => n + 1)
        .catch((error: unknown) => errors.push(String(error)))
      await new Promise(resolve => setTimeout(resolve, editEveryMs))
    }
  }
  return {
    peer,
    blocked,
    errors,
    get made() {
      return made
    },
    shown: () => lives.reduce((sum, live) => sum + (live.snapshot().entries[0]?.value ?? 0), 0),
    hasAllLists: () => lives.every(live => live.snapshot().entries.length > 0),
    work: () => void (working = work()),
    rest: () => {
      resting.abort()
      return working
    }
  }
}

Object.assign(globalThis, { visit, flood })
