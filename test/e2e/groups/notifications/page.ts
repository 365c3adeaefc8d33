/** A page that gives a test `dynamesh/groups` with the options `people` and `notifications`. */
import { text, type Peer } from '../../../../src/entry/browser-split.ts'
import { notifications } from '../../../../src/entry/groups-notifications.ts'
import { people } from '../../../../src/entry/groups-people.ts'
import { openGroups } from '../../../../src/entry/groups.ts'
import { until } from '../../../../src/store/support/live.ts'

const groups = openGroups({ people, notifications })
const never = new AbortController().signal
const itemsOf = (peer: Peer) => peer.collection('items', { of: text() })
const untilSent = (peer: Peer) =>
  until(peer.group(), state => state.mailbox === 'synced' && state.isInMailbox === true, never)

async function add(peer: Peer, item: string, value = item): Promise<void> {
  await itemsOf(peer).put(item, value)
  await groups.notifications.notify(peer, { title: 'Flat', body: item })
}

/** Resolves when the mailbox has this device's card. */
async function visit(id: string) {
  await using peer = await groups.open(id)
  const live = groups.people.of(peer)
  await untilSent(peer)
  await until(live, known => known?.personOf(peer.peerId) !== undefined, never)
  await untilSent(peer)
  return { items: await itemsOf(peer).keys(), self: live.snapshot()?.personOf(peer.peerId)?.id }
}

async function untilStatus(id: string, status: string) {
  const state = groups.notifications.state(id)
  await until(state, known => known?.status === status, never)
  return state.snapshot()
}

const tab = {
  groups,
  withoutPeople: openGroups({ notifications }),
  withoutNotices: openGroups({ people }),
  add,
  visit,
  untilSent,
  untilStatus
}

declare global {
  const noticesTab: typeof tab
}

Object.assign(globalThis, { noticesTab: tab })
