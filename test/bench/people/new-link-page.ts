/** The visits that `../new-link.ts` compares. */
import { inviteLink, number, record, type Peer } from '../../../src/entry/browser-split.ts'
import { people } from '../../../src/entry/groups-people.ts'
import { openGroups } from '../../../src/entry/groups.ts'
import { until } from '../../../src/store/support/live.ts'

const groups = openGroups({ people })
const { signal } = new AbortController()
const logOf = (peer: Peer) => peer.collection('log', { of: record({ ml: number() }) })
const latestId = async () => (await groups.list())[0]?.id ?? ''
const synced = (peer: Peer) =>
  until(peer.group(), state => state.mailbox === 'synced' && state.isInMailbox === true, signal)
let open: { readonly peer: Peer; readonly savedMs: number } | undefined

const screens = {
  async fill(relays: string, entries: number): Promise<string> {
    const { id, invite } = await groups.create({ relays })
    await using peer = await groups.open(id)
    for (let start = 0; start < entries; start += 1000)
      await peer.batch(batch => {
        for (let ml = start; ml < start + 1000; ml++) batch.put(logOf(peer), `${1e6 + ml}`, { ml })
      })
    await synced(peer)
    return inviteLink('', invite)
  },

  async join(link: string): Promise<void> {
    await using peer = await groups.open((await groups.join(link))?.id ?? '')
    await until(groups.people.of(peer), known => known?.members.length === 2, signal)
    await synced(peer)
  },

  async replaceLink(): Promise<void> {
    await using peer = await groups.open((await groups.replaceLink(await latestId())).id)
    await synced(peer)
  },

  async showAndEdit(): Promise<void> {
    const peer = await groups.open(await latestId())
    const rows = logOf(peer).live({ reverse: true, limit: 40 })
    await until(rows, ({ entries }) => entries.length === 40, signal)
    await logOf(peer).put(`${Date.now()}`, { ml: 1 })
    open = { peer, savedMs: performance.now() }
  },

  /** Resolves to the time from the saved edit until the page says that the mailbox has it. */
  async sentMs(): Promise<number> {
    if (open !== undefined) await synced(open.peer)
    return performance.now() - (open?.savedMs ?? 0)
  }
}

declare global {
  const linkScreens: typeof screens
}

Object.assign(globalThis, { linkScreens: screens })
