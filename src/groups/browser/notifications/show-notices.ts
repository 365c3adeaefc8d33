/**
 * Runs in the service worker. It decrypts a *notice*, which is a push message from another member
 * of a group, shows the notice, and opens the notice's group when the user taps it.
 *
 * The pages store one *entry* for each group (`entry.ts`). Its `reader` has the key that decrypts
 * the group's notices, and its *withdrawals* are unsubscribe requests that have yet to be sent.
 */
import { resultOf } from '../../../adapters/indexeddb/requests.ts'
import type { ShowNoticesOptions } from '../../api/notifications.ts'
import { openNotice, type NoticeContent } from '../../notices/sealed-notice.ts'
import { Mutex } from '../../../store/support/mutex.ts'
import type { GroupRecord } from '../device/group-records.ts'
import { databaseName, entryStore, type Entry } from './entry.ts'
import { askRelay } from './relay-client.ts'
import { bringUp, type Windows } from './tap.ts'

interface WorkerEvent {
  waitUntil(work: Promise<unknown>): void
  readonly data?: { text(): string } | null
  readonly notification?: Notification
}

/**
 * These types are declared here, since TypeScript cannot load a service worker's types together
 * with a page's types.
 */
declare const self: {
  readonly registration: ServiceWorkerRegistration
  readonly clients: Windows
  addEventListener(type: string, listener: (event: WorkerEvent) => void): void
}

/** For this long after a notice with a sound, further notices of the group are shown silently. */
const silentMs = 60_000
/** The service worker remembers the latest sequence numbers of this many senders in each group. */
const sendersMax = 256

export function listenForNotices(options: ShowNoticesOptions): void {
  // A phone that comes online gets several pushes at once, and each must see the one before it.
  const pushes = new Mutex()
  self.addEventListener('push', event => {
    const sealed = event.data?.text()
    if (sealed !== undefined)
      event.waitUntil(pushes.run(() => receive(sealed, options)).then(sendWithdrawals))
  })
  self.addEventListener('notificationclick', event => {
    const { notification } = event
    const group = groupOf(notification)
    if (group === undefined) return
    notification?.close()
    event.waitUntil(open(options.urlOf(group)))
  })
}

/** A push does not name its group, so this tries the notice key of each group. */
async function receive(sealed: string, { icon, badge }: ShowNoticesOptions): Promise<void> {
  for (const entry of await readEntries()) {
    // The entry has no key, or belongs to another service worker of this origin.
    if (entry.reader?.scope !== self.registration.scope) continue
    const notice = await openNotice(entry.reader.noticeKey, sealed)
    if (notice === undefined || !(await hasLink(entry))) continue
    const display = await markSeen(entry, notice)
    if (display === undefined) continue
    const data = { dynameshGroup: entry.group }
    const sound = display === 'loud' ? { renotify: true } : { silent: true }
    const shown = { body: notice.body, tag: entry.id, ...sound, icon, badge, data }
    await closeNotificationsOf(entry.group)
    await self.registration.showNotification(notice.title, shown as NotificationOptions)
  }
}

/** Safari does not replace a notification that has the same `tag`, so the older one is closed. */
async function closeNotificationsOf(group: string): Promise<void> {
  const shown = await self.registration.getNotifications().catch(() => [])
  for (const notification of shown) if (groupOf(notification) === group) notification.close()
}

function groupOf(notification: Notification | undefined): string | undefined {
  return (notification?.data as { dynameshGroup?: string } | null | undefined)?.dynameshGroup
}

/**
 * Sends the waiting requests to unsubscribe. Ada has switched a group off while offline, so its
 * relay still pushes. Those pushes show nothing, and at the third such push Safari ends the
 * subscription of all her groups. So the requests cannot wait for her next visit. They stay stored
 * all the same: that visit sends them again, and only then removes them.
 */
async function sendWithdrawals(): Promise<void> {
  const pending = (await readEntries()).flatMap(({ withdrawals }) => withdrawals)
  await Promise.all(
    pending.map(({ relay, mailbox, request }) => askRelay(relay, mailbox, 'unsubscribe', request))
  )
}

async function readEntries(): Promise<readonly Entry[]> {
  const entries = await withStore(databaseName, entryStore, 'readonly', store =>
    resultOf(store.getAll() as IDBRequest<Entry[]>)
  )
  return entries ?? []
}

/**
 * True if the entry's notice key belongs to the group's present link, which the name of its
 * `cluster` identifies. Say that Ada removes Ben, which moves the group to a new link. Ben still
 * has the old key, and must not write to her screen with it. This asks the group's own record, and
 * not the entry, so the old key stops counting in the same transaction that moves the group.
 */
async function hasLink({ database, group, reader }: Entry): Promise<boolean> {
  const record = await withStore(database, 'groups', 'readonly', store =>
    resultOf(store.get(group) as IDBRequest<GroupRecord | undefined>)
  )
  return record !== undefined && record.invite.cluster === reader?.cluster
}

/**
 * Records a notice's sequence number, and resolves to how the notice is to be shown. Resolves to
 * `undefined` if it must not be shown: it is a replay, or a page has removed or replaced the
 * entry's notice key since `known` was read.
 */
function markSeen(
  known: Entry,
  { device, number }: NoticeContent
): Promise<'loud' | 'silent' | undefined> {
  return withStore(databaseName, entryStore, 'readwrite', async store => {
    const entry = await resultOf(store.get(known.id) as IDBRequest<Entry | undefined>)
    if (entry?.reader === undefined || entry.reader.cluster !== known.reader?.cluster)
      return undefined
    const { seen, shownWallMs = 0 } = entry.reader
    const isReplay = seen.some(([sender, latest]) => sender === device && latest >= number)
    if (isReplay) return undefined
    const others = seen.filter(([sender]) => sender !== device).slice(1 - sendersMax)
    const isLoud = Math.abs(Date.now() - shownWallMs) > silentMs
    const changes = {
      seen: [...others, [device, number]],
      ...(isLoud && { shownWallMs: Date.now() })
    }
    store.put({ ...entry, reader: { ...entry.reader, ...changes } })
    return isLoud ? 'loud' : 'silent'
  })
}

/**
 * Focuses or opens a page after a tap. A notice has no URL, so a sender cannot choose the page.
 * Only the app's own code names the page, which must be of the app's origin.
 */
async function open(page: string | URL): Promise<void> {
  const scope = new URL(self.registration.scope)
  const url = new URL(page, scope)
  const isSameOrigin = url.origin === scope.origin && url.protocol === scope.protocol
  const { href } = isSameOrigin ? url : scope
  await bringUp(href, self.clients)
}

/**
 * Runs `use` in one transaction. Resolves to `undefined` if the database does not exist, because
 * only a page may create it.
 */
async function withStore<Result>(
  name: string,
  store: string,
  mode: IDBTransactionMode,
  use: (store: IDBObjectStore) => Promise<Result>
): Promise<Result | undefined> {
  const opening = indexedDB.open(name)
  opening.onupgradeneeded = () => opening.transaction?.abort()
  const database = await resultOf(opening).catch(() => undefined)
  try {
    return database && (await use(database.transaction(store, mode).objectStore(store)))
  } finally {
    database?.close()
  }
}
