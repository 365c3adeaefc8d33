/**
 * Builds the two live values of `groups.people`: the user's own name, and the people of a group.
 * Each is computed again whenever any tab changes what it derives from.
 */
import type { Peer } from '../../../store/api/peer.ts'
import type { GroupPeople } from '../../api/people.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { directoryList } from '../../people/cards/directory.ts'
import { believedPeople } from '../../people/cards/signed-cards.ts'
import type { PeopleHost } from '../../people/records/host.ts'
import { live, type Live } from '../../../store/support/live.ts'
import { Mutex } from '../../../store/support/mutex.ts'

/**
 * The *directory*, a group's list of people, keeps an entry (a *card*) for each device under each
 * past invite link. So this limit must be far above the number of members.
 */
const cardsMax = 100_000

/**
 * Calls `listener` whenever any tab has changed what this device stores about its user
 * (`host.person`) or about one of her groups (`host.groups`).
 */
export type OnChange = (listener: () => void, until: AbortSignal) => void

export function liveName(host: PeopleHost, onChange: OnChange): Live<string | undefined> {
  return live<string | undefined>(undefined, (set, signal) => {
    const refresh = inOrder(host, async () => set((await host.person.read()).name.text))
    onChange(refresh, signal)
    refresh()
  })
}

/**
 * Returns the people of the peer's group. `believedPeople` derives them from the cards of the
 * directory in the group's data, and from the device's record of the group, which has the roles.
 * The value keeps its last state when the peer stops, or when the group has moved to a new invite
 * link without this peer.
 */
export function livePeople(
  host: PeopleHost,
  onChange: OnChange,
  peer: Peer
): Live<GroupPeople | undefined> {
  return live<GroupPeople | undefined>(undefined, (set, signal) => {
    let entries: readonly RangeEntry[] | undefined
    const refresh = inOrder(host, async () => {
      const group = (await host.groups.read()).find(({ invite }) => invite.cluster === peer.cluster)
      if (group !== undefined && entries !== undefined)
        set(await believedPeople(host, group, entries))
    })
    const watch = async (): Promise<void> => {
      for await (const change of peer.watchRange(directoryList, { signal, limit: cardsMax })) {
        entries = change.entries
        refresh()
      }
    }
    onChange(refresh, signal)
    watch().catch((error: unknown) => {
      if (!signal.aborted && peer.stopped().snapshot() === undefined) host.warn(unreadable, error)
    })
  })
}

const unreadable = 'the people cannot be read'

/**
 * Returns a function that runs `read` under a mutex, so that a slow read cannot overwrite the
 * result of a later read.
 */
function inOrder(host: PeopleHost, read: () => Promise<void>): () => void {
  const mutex = new Mutex()
  return () => void mutex.run(read).catch((error: unknown) => host.warn(unreadable, error))
}
