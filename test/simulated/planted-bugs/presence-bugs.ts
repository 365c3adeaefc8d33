/** The planted bugs of rooms, and of the news that clients get. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/dynamo/presence/presence.test.ts'
const underFaults = 'simulated/dynamo/presence/presence-under-faults.test.ts'

export const presenceBugs: readonly PlantedBug[] = [
  {
    name: 'lost-host-does-not-fade',
    breaks: 'everybody blinks out when the host is lost',
    file: 'dynamo/protocol/presence/visitor-table.ts',
    find: 'if (source.size === 0) this.close(source)',
    replace: 'if (source.size >= 0) this.close(source)',
    foundBy
  },
  {
    name: 'older-stay-wins',
    breaks: 'an earlier host brings back a state, or a visitor that has left',
    file: 'dynamo/protocol/presence/visitor-table.ts',
    find: 'entry.version > other.version',
    replace: 'entry.version < other.version',
    foundBy
  },
  {
    name: 'stay-named-without-peer',
    breaks: 'a visitor takes the place of another peer’s',
    file: 'dynamo/protocol/presence/hosted-room.ts',
    find: 'const name = nameOf(peer, id)',
    replace:
      'const name = [...this.#leases.keys()].find(each => each.endsWith(id)) ?? nameOf(peer, id)',
    foundBy
  },
  {
    name: 'hosts-relay-relayed',
    breaks: 'two hosts keep a vanished visitor for each other',
    file: 'dynamo/protocol/presence/room-link.ts',
    find: 'version > 0 && !(isHost && isRelayed)',
    replace: 'version > 0',
    foundBy
  },
  {
    name: 'host-does-not-follow-back',
    breaks: 'the visitors of the first host do not see those of the second',
    file: 'dynamo/protocol/presence/hosted-room.ts',
    find: '...readers.filter(({ isHost }) => isHost).map(({ peer }) => peer)',
    replace: '...[]',
    foundBy
  },
  {
    name: 'visitor-stays-at-worse-host',
    breaks: 'visitors that have chosen different hosts never meet again',
    file: 'dynamo/protocol/presence/visited-room.ts',
    find: 'if (host === this.#link?.host) return',
    replace:
      'if (this.#link !== undefined && (host === this.#link.host || candidates.includes(this.#link.host))) return',
    foundBy
  },
  {
    name: 'lost-batch-unnoticed',
    breaks: 'a visitor that has missed the last batch shows old states',
    file: 'dynamo/protocol/presence/room-link.ts',
    find: 'hostVersion > this.#version',
    replace: 'hostVersion < 0',
    foundBy
  },
  {
    name: 'batches-queue-up',
    breaks: 'a slow visitor is sent every batch',
    file: 'dynamo/protocol/presence/room-readers.ts',
    find: '>= flow.window',
    replace: '>= flow.window * 1000',
    foundBy
  },
  {
    name: 'batch-without-grant',
    breaks: 'a visitor whose ticket has shrunk still gets states',
    file: 'dynamo/protocol/presence/room-readers.ts',
    find: ' || !this.dependencies.mayRead(reader.peer)',
    replace: '',
    foundBy
  },
  {
    name: 'frozen-tab-renewed',
    breaks: 'a closed tab stays in the room twice as long',
    file: 'dynamo/protocol/presence/visited-room.ts',
    find: '!this.#isStale(own)',
    replace: 'true',
    foundBy
  },
  {
    name: 'ended-leases-untold',
    breaks: 'a visitor that has vanished is shown for ever',
    file: 'dynamo/protocol/presence/room-log.ts',
    find: '[...gone, ...entries]',
    replace: '[...gone.slice(0, 0), ...entries]',
    foundBy: underFaults
  },
  {
    name: 'forgotten-copy-kept',
    breaks: 'a visitor whose host has forgotten it never enters again',
    file: 'dynamo/protocol/presence/room-link.ts',
    find: "if (status === 'not-owner') {",
    replace: "if (status === 'failed') {",
    foundBy
  },
  {
    name: 'clients-told-once',
    breaks: 'a client that misses one message has an old ring for a minute',
    file: 'dynamo/protocol/membership/view-notifier.ts',
    find: 'const sendsPerChange = 3',
    replace: 'const sendsPerChange = 1',
    foundBy: 'simulated/dynamo/access/client-traffic.test.ts'
  }
]
