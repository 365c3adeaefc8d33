/**
 * Opens the releases' stored data with today's calls, for the kit of release checks:
 * `check --adapter test/package/releases/adapter.js`. The kit runs it under Node.js and in a page.
 * Each comment below names a change of `CHANGELOG.md` that the kit's own adapter does not know.
 */
import * as dynamesh from 'dynamesh'
import { openGroups } from 'dynamesh/groups'
import { groupFiles } from 'dynamesh/groups/files'
import { history } from 'dynamesh/groups/history'
import { notifications } from 'dynamesh/groups/notifications'
import { people } from 'dynamesh/groups/people'
import { defineTeams } from 'dynamesh/teams'

export const openPlainGroups = () => openGroups()

export function openFlatGroups({ name, needed }) {
  const app = name ? { name } : {}
  const groups = openGroups({ ...app, people, notifications, files: groupFiles({ needed }) })
  const [join, open] = [groups.join.bind(groups), groups.open.bind(groups)]
  // `join` now refuses a link that its relay knows as replaced. The check wants to see what such a
  // link reads, so it is then stored without asking the relay, as a join without a signal stores it.
  groups.join = (...given) =>
    join(...given).catch(async (/** @type {unknown} */ error) => {
      if (error.code !== 'ERR_INVITE') throw error
      const group = await openGroups({ ...app, mailbox: false }).join(...given)
      localStorage.setItem('refused', group.id)
      return group
    })
  groups.open = async id =>
    localStorage.getItem('refused') === id ? withKeysOfPart(await open(id)) : open(id)
  return groups
}

/** `keys()` now rejects on a device that has never synced, and `entries()` gives what it has. */
function withKeysOfPart(peer) {
  const collection = peer.collection.bind(peer)
  peer.collection = (...given) => {
    const list = collection(...given)
    list.keys = async () => (await list.entries()).entries.map(({ id }) => id)
    return list
  }
  return peer
}

export function openFamilyGroups({ needed }) {
  const groups = openGroups({ people, history, files: groupFiles({ needed }) })
  const list = groups.list.bind(groups)
  // `isRemoved` now implies `isReadOnly`. The fixture has the flag of the link alone.
  groups.list = async () =>
    (await list()).map(group =>
      group.isRemoved
        ? Object.assign({}, group, { isReadOnly: dynamesh.isReadOnly(group.invite) })
        : group
    )
  return groups
}

/** A peer in memory now refuses to stop with unsent writes, which the checks throw away. */
async function openByLink(link, options) {
  const peer = await dynamesh.createPeer({ ...dynamesh.readInvite(link), ...options })
  if (options.storage !== 'memory') return peer
  const stop = peer.stop.bind(peer)
  return Object.assign(peer, { stop: () => stop({ discard: true }) })
}

export const openWithMailbox = (link, options = {}) => openByLink(link, options)

/** A link now implies a mailbox, and makes a new storage wait for its first sync. */
export const openWithoutMailbox = (link, options = {}) =>
  openByLink(link, {
    ...(options.storage === 'memory' && { mailbox: false, fromLink: false }),
    ...options
  })

export const copyWithoutMailbox = (link, data) => ['start', '--invite-file', link, '--data', data]
export const copyWithFiles = (link, data) => [...copyWithoutMailbox(link, data), '--files']
export const syncStateOf = peer => peer.group()

export const { readNamedInvite, replaceInvite, supersedes } = dynamesh
export const moveFromOldLink = (link, options, peer) =>
  dynamesh.moveGroup({ ...dynamesh.readInvite(link), ...options }, peer)
export const refillMailbox = peer => peer.refillMailbox()

export const defineRules = defineTeams
export const serverOptionsOf = teams => ({ teams })

export async function ticketAt(url, user, peerId, headers) {
  const response = await fetch(`${url}/mesh/session/tickets/${peerId}`, {
    method: 'POST',
    headers: { ...headers, 'dynamesh-user': encodeURIComponent(user) }
  })
  if (!response.ok) throw new Error(`the request for a ticket has got ${response.status}`)
  return (await response.json()).ticket
}

const up = peer => peer.members().filter(({ status }) => status === 'up')
const answers = ({ reachability }) => ['self', 'reachable'].includes(reachability)
export const membersUp = peer => up(peer).length
export const haveMet = peers =>
  peers.every(peer => up(peer).filter(answers).length === peers.length)
