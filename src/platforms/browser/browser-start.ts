/**
 * What `createPeer` does in a page or a worker before the *engine* is loaded, the large script that
 * runs the peer. It checks the options, and then joins the tabs that share one peer
 * (`store/peer/tabs/tab.ts`), or loads the engine for a peer of this tab alone.
 */
import { checkedStorages } from '../../adapters/indexeddb/checked-storages.ts'
import { LogReader } from '../../adapters/indexeddb/log-reader.ts'
import { canAskToPersist } from '../../adapters/indexeddb/persisting.ts'
import { readOnlyRows } from '../../adapters/indexeddb/read-only-rows.ts'
import { systemRandom } from '../../adapters/system/system-random.ts'
import { webOrigin } from '../../adapters/system/web-origin.ts'
import { workerClock } from '../../adapters/system/worker-clock.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import { checkPeerOptions, type CheckedPeerOptions } from '../../store/engine/input/options.ts'
import { libraryVersion } from '../../store/peer/tabs/channel.ts'
import type { LoadReunion } from '../../store/peer/collections/reunion.ts'
import { PublicPeer } from '../../store/peer/peer.ts'
import { TabLink } from '../../store/peer/tabs/tab-link.ts'
import { checkLink, type LinkChangeOptions } from '../../store/support/link-change.ts'
import { Tab, type LinkSetup, type TabPlatform } from '../../store/peer/tabs/tab.ts'
import { startsFrozen } from '../../store/support/starts-frozen.ts'
import { browserDefaults } from './browser-defaults.ts'
import type * as Engine from './browser-engine.ts'
import type * as Mailboxes from '../mailboxes.ts'
import type * as Secret from './browser-secret.ts'
import { warnOfUnsavedEdits } from './unsaved-warning.ts'
import { checkBrowser } from '../../store/support/browser-check.ts'
import { thisPage } from '../../store/support/this-page.ts'

/** The parts of the code that a page may fetch later. */
export interface Scripts {
  readonly engine: () => Promise<typeof Engine>
  readonly member: Engine.LoadMember
  readonly secret: () => Promise<typeof Secret>
  readonly mailboxes: () => Promise<typeof Mailboxes>
  readonly firstVisit: TabPlatform['loadFirstVisit']
  readonly outbox: TabPlatform['loadOutbox']
}

async function memberWithMailboxes(scripts: Scripts): ReturnType<Engine.LoadMember> {
  const [member, { startMailboxes }] = await Promise.all([scripts.member(), scripts.mailboxes()])
  return { ...member, memberCode: { ...member.memberCode, startMailboxes } }
}

export async function startInBrowser(appOptions: PeerOptions, scripts: Scripts): Promise<Peer> {
  checkBrowser()
  thisPage.beforePeer?.()
  thisPage.hasPeer = true
  // jsdom has no `isSecureContext`, and is let through, because a peer in memory works there.
  if ('isSecureContext' in globalThis && !globalThis.isSecureContext) {
    throw new StoreError(
      'ERR_INSECURE_CONTEXT',
      'dynamesh needs a secure context for WebRTC, locks and lasting storage: serve this page ' +
        'over https, or from localhost.'
    )
  }
  const checked = checkPeerOptions({ defaults: browserDefaults }, appOptions)
  const options = { ...appOptions }
  const loadMember: Engine.LoadMember = () =>
    (checked.mailbox ? memberWithMailboxes(scripts) : scripts.member()).catch(notLoaded)
  const loadEngine = async (): Promise<typeof Engine> => {
    // The code that stores replicas is a script of its own. A peer that is admitted by a ticket may
    // turn out to be a client, which never needs that script. Any other peer is a member, so it
    // fetches that script at once, together with the engine.
    const isMember = checked.authorities.length === 0 || checked.secrets.length > 0
    const [loaded] = await Promise.all([
      scripts.engine().catch(notLoaded),
      isMember && loadMember()
    ])
    return loaded
  }
  const { storage } = checked
  const isStoredInBrowser = typeof storage === 'string' && storage !== 'memory'
  if (!isStoredInBrowser || options.tabs === 'each')
    return warnOfUnsavedEdits(await (await loadEngine()).ownPeer(loadMember, options))
  if (globalThis.navigator?.locks === undefined)
    throw new StoreError(
      'ERR_IDB_UNAVAILABLE',
      "Lasting storage needs Web Locks, which are missing here, as in jsdom. Use storage: 'memory'."
    )
  // This call is made for its side effect: when the page ends, it leaves the next page a marker in
  // sessionStorage, which tells a reload from a browser crash. That must also happen if the page is
  // reloaded before its engine runs.
  checkedStorages()
  const name = `dynamesh:${storage}`
  const clock = workerClock()
  const logReader = new LogReader()
  const started = Promise.withResolvers<Peer>()
  // A group can get a new invite link while the tab runs, and each link has its own options.
  const setupOf = (linkOptions: PeerOptions, checkedLinkOptions: CheckedPeerOptions): LinkSetup => {
    const { secrets, cluster } = checkedLinkOptions
    // Fetches the engine and the keys, and returns the function by which this tab starts the peer
    // if it becomes the leader.
    const load: TabPlatform['load'] = async () => {
      const seedOf = async (secret: string): Promise<Uint8Array> =>
        (await scripts.secret().catch(notLoaded)).clusterSeed(secret, cluster)
      const [seeds, { prepareToLead, fetchWhatMayBeNeeded }] = await Promise.all([
        Promise.all(secrets.map(seedOf)),
        loadEngine()
      ])
      void started.promise.then(peer => fetchWhatMayBeNeeded(loadMember, peer, checkedLinkOptions))
      return prepareToLead(
        loadMember,
        { name, logReader, seeds },
        clock,
        linkOptions,
        checkedLinkOptions
      )
    }
    return {
      options: checkedLinkOptions,
      // A service worker never leads, because the browser ends it too often.
      load: 'ServiceWorkerGlobalScope' in globalThis ? undefined : load,
      formerClusters: checkedLinkOptions.formerLinks?.map(link => link.cluster) ?? []
    }
  }
  const { load, formerClusters } = setupOf(options, checked)
  // Only a group's peer has this private option. It is a function that makes all tabs read the
  // group's current invite link again. A tab calls it when it meets a leader of another link.
  const check = (options as LinkChangeOptions)[checkLink]
  const platform: TabPlatform = {
    name,
    version: libraryVersion,
    origin: webOrigin,
    clock,
    random: systemRandom(),
    rows: readOnlyRows(name, logReader),
    loadOutbox: scripts.outbox,
    // A device without a database can show the rows of the group's mailbox before its peer runs.
    // That is not done for the group's founder, nor for a peer with the private option
    // `startsFrozen`, which is started only to copy data out of its storage.
    loadFirstVisit:
      checked.mailbox && !checked.founder && !(startsFrozen in options)
        ? scripts.firstVisit
        : undefined,
    load,
    links: check && {
      formerClusters,
      check,
      setupOf: next => setupOf(next, checkPeerOptions({ defaults: browserDefaults }, next))
    },
    // If the page's scripts came from the cache, the engine probably will too. The tab then draws
    // its first rows before it loads the engine, because running that script would delay them. An
    // engine that must be downloaded is requested at once.
    hasScriptsAtHand: !performance.getEntriesByType('resource').some(isDownloadedScript),
    persist: canAskToPersist() ? async () => void (await navigator.storage.persist()) : undefined,
    onLeaving,
    onLifecycle: (away, back) => onLifecycle(away, back, clock)
  }
  const tab = new Tab(platform, checked)
  await tab.start()
  const loadReunion: LoadReunion = () => scripts.engine().then(engine => engine.loadReunion())
  started.resolve(warnOfUnsavedEdits(new PublicPeer(new TabLink(tab), loadReunion)))
  return started.promise
}

/** Calls `leaving` when the page may be about to end. The result removes the listeners. */
function onLeaving(leaving: () => void): () => void {
  const ended = new AbortController()
  globalThis.addEventListener('beforeunload', leaving, { signal: ended.signal })
  // A phone fires no `beforeunload`. It hides the page, and may end it at any time after that.
  globalThis.addEventListener('visibilitychange', () => (document.hidden ? leaving() : undefined), {
    signal: ended.signal
  })
  return () => ended.abort()
}

/** Reports when the page is suspended and resumed. The result ends that, and closes the clock. */
function onLifecycle(
  away: () => void,
  back: () => void,
  clock: ReturnType<typeof workerClock>
): () => void {
  const ended = new AbortController()
  const listeners = { pagehide: away, freeze: away, pageshow: back, resume: back }
  // `freeze` and `resume` are fired at the document and do not bubble.
  for (const [event, listener] of Object.entries(listeners))
    globalThis.addEventListener(event, listener, { capture: true, signal: ended.signal })
  return () => {
    ended.abort()
    clock.close()
  }
}

/**
 * True for a script that came over the network, and not from the browser's cache. A response that
 * only confirms the cached copy has a few hundred bytes.
 */
function isDownloadedScript(entry: PerformanceEntry): boolean {
  return /\.m?js\b/.test(entry.name) && (entry as PerformanceResourceTiming).transferSize > 5000
}

function notLoaded(cause: unknown): never {
  throw new StoreError(
    'ERR_NETWORK',
    'A script of this site could not be loaded. Check the connection and reload the page.',
    { cause }
  )
}
