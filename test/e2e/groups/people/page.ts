/** A page that gives a test `dynamesh/groups`, with the option `people` and without it. */
import { text, type Peer } from '../../../../src/entry/browser-split.ts'
import { people } from '../../../../src/entry/groups-people.ts'
import { openGroups, type Groups } from '../../../../src/entry/groups.ts'
import type { AttachablePeople } from '../../../../src/groups/browser/device/people-hooks.ts'
import { until } from '../../../../src/store/support/live.ts'

/** Has a group's id once for each start of its peer. */
const startedGroups: string[] = []
const countingPeople: AttachablePeople = {
  feature: 'people',
  attach: dependencies => {
    const hooks = (people as AttachablePeople).attach(dependencies)
    const prepareStart = hooks.prepareStart.bind(hooks)
    hooks.prepareStart = record => {
      startedGroups.push(record.id)
      return prepareStart(record)
    }
    return hooks
  }
}
const groups = openGroups({ people: countingPeople })
const itemsOf = (peer: Peer) => peer.collection('items', { of: text() })
const never = new AbortController().signal

/** Opens a group, and opens it again if it moves before its mailbox has answered. */
async function synced(id: string, from: Groups = groups): Promise<Peer> {
  const peer = await from.open(id)
  await Promise.race([untilSent(peer), until(peer.stopped(), Boolean, never)])
  return peer.stopped().snapshot() === undefined ? peer : synced(id, from)
}

const untilSent = (peer: Peer) =>
  until(
    peer.group(),
    ({ mailbox, isInMailbox }) => mailbox === 'synced' && isInMailbox === true,
    never
  )

async function visit(id: string, item?: string) {
  await using peer = await synced(id)
  const live = groups.people.of(peer)
  await until(live, known => known?.personOf(peer.peerId) !== undefined, never)
  if (item !== undefined) await itemsOf(peer).put(item, item)
  await untilSent(peer)
  return {
    items: (await itemsOf(peer).entries()).entries.map(({ id }) => id),
    members: live.snapshot()?.members ?? []
  }
}

/** Until the next reload, each segment of this mailbox arrives with a wrong signature. */
function forgeSignatures(mailboxId: string | undefined): void {
  const honest = globalThis.fetch
  globalThis.fetch = async (...request) => {
    const response = await honest(...request)
    if (!response.url.includes(`/mailboxes/${mailboxId}/`)) return response
    return new Response(new Uint8Array(await response.arrayBuffer()).fill(0, -32), response)
  }
}

const tab = {
  forgeSignatures,
  groups,
  withoutPeople: openGroups(),
  itemsOf,
  startedGroups,
  synced,
  visit
}

declare global {
  const peopleTab: typeof tab
}

Object.assign(globalThis, { peopleTab: tab })
