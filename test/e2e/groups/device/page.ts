/** A page that gives a test `dynamesh/groups`, and counts the peers that it starts. */
import { counter, createPeer, type Peer } from '../../../../src/entry/browser-split.ts'
import { DeviceGroups } from '../../../../src/groups/browser/device/device-groups.ts'
import { openGroups, type Groups, type GroupsOptions } from '../../../../src/entry/groups.ts'

const started: string[] = []
const watchedGroups = (given: GroupsOptions): Groups =>
  new DeviceGroups(options => {
    started.push(options.cluster)
    return options.cluster === tab.hangingCluster
      ? new Promise(() => undefined)
      : createPeer(options)
  }, given)
const groups = watchedGroups({})
const likesOf = (peer: Peer) => peer.collection('likes', { of: counter() })

const tab = {
  groups,
  createPeer,
  openGroups,
  watchedGroups,
  /** The clusters of the peers that `groups` and `watchedGroups` have started. */
  started,
  /** A peer of this cluster never starts, so that a test can kill the tab at that point. */
  hangingCluster: '',
  persistRequests: 0,
  like: async (peer: Peer): Promise<void> =>
    void (await likesOf(peer).update('trip', (likes = 0) => likes + 1)),
  likes: async (peer: Peer): Promise<number | undefined> => (await likesOf(peer).get('trip')).value
}

declare global {
  const groupsTab: typeof tab
}

const persist = navigator.storage.persist.bind(navigator.storage)
navigator.storage.persist = () => {
  tab.persistRequests += 1
  return persist()
}
Object.assign(globalThis, { groupsTab: tab })
