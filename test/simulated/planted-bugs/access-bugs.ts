/** Planted bugs of what a grant covers, of taking it back, and of quotas. */
import type { PlantedBug } from './planted-bug.ts'

const cutoffs = 'simulated/dynamo/access/cutoffs.test.ts'
const hostile = 'simulated/dynamo/access/hostile-client.test.ts'
const scope = 'simulated/dynamo/access/grant-scope.test.ts'
const quotas = 'simulated/dynamo/access/quotas.test.ts'

export const accessBugs: readonly PlantedBug[] = [
  {
    name: 'takeover-replaces-ticket',
    breaks: "another user's tab replaces the ticket just after it has taken the lead",
    file: 'store/engine/access/ticket-holder.ts',
    find: 'if (keepsStoredTicket) this.#backoffMs = 0',
    replace: 'if (keepsStoredTicket) this.#backoffMs = 500',
    foundBy: 'simulated/store/tabs/tab-tickets.test.ts'
  },
  {
    name: 'room-grant-covers-keys',
    breaks: 'a grant for a room stores data',
    file: 'dynamo/core/members/grant-lookup.ts',
    find: 'grant => !isForRooms(grant) && !missesListOf(key, grant)',
    replace: 'grant => !missesListOf(key, grant)',
    foundBy: scope
  },
  {
    name: 'room-grant-opens-longer-names',
    breaks: 'a grant for a room opens other rooms',
    file: 'dynamo/core/members/room-grants.ts',
    find: 'opens(grant) &&',
    replace: '(opens(grant) || key.length > 0) &&',
    foundBy: scope
  },
  {
    name: 'exact-grant-is-a-prefix',
    breaks: 'an exact grant covers the keys below its own',
    file: 'dynamo/core/members/grant-lookup.ts',
    find: 'grant.exact ? byKey : byPrefix',
    replace: 'byPrefix',
    foundBy: scope
  },
  {
    name: 'room-grant-writes-its-key',
    breaks: 'a client with a grant for a room stores values under the key of that room',
    file: 'dynamo/protocol/access/client-requests.ts',
    find: "grantsKey(grants, 'write', put.key)",
    replace:
      "grantsKey(grants, 'write', put.key) || grantsRoom(grants, 'write', put.key.subarray(10))",
    foundBy: hostile
  },
  {
    name: 'cutoff-not-checked-in-hello',
    breaks: 'a device is let in with a ticket that was ended',
    file: 'dynamo/protocol/access/gate.ts',
    find: '(this.dependencies.cutoffs.ends(peer, terms))\n     ',
    replace: '(terms.issuedMs < 0)',
    foundBy: cutoffs
  },
  {
    name: 'cutoff-not-checked-in-renewal',
    breaks: 'a device gets a lost grant back by showing its earlier ticket',
    file: 'dynamo/protocol/access/gate.ts',
    find: 'if (this.dependencies.cutoffs.ends(peer, terms)) return\n',
    replace: '\n',
    foundBy: cutoffs
  },
  {
    name: 'cutoff-spares-open-connections',
    breaks: 'a device keeps a lost grant for as long as it stays connected',
    file: 'dynamo/protocol/access/cutoffs.ts',
    find: 'hasOldTicket() && gate.disconnect(peer)',
    replace: 'hasOldTicket()',
    foundBy: cutoffs
  },
  {
    name: 'cutoffs-not-loaded',
    breaks: 'a restart gives a lost grant back',
    file: 'dynamo/protocol/access/cutoffs.ts',
    find: 'options.cutoffRows ?? []',
    replace: '[]',
    foundBy: cutoffs
  },
  {
    name: 'cutoff-ends-members',
    breaks: 'a visitor who names the id of a server has that server locked out',
    file: 'dynamo/protocol/access/cutoffs.ts',
    find: "role === 'client' && issuedMs",
    replace: 'issuedMs',
    foundBy: cutoffs
  },
  {
    name: 'watches-outlive-their-grant',
    breaks: 'a list stays on the screen, without an error, after its grant was taken back',
    file: 'store/peer/service/start.ts',
    find: '(readsLess)',
    replace: '(readsLess && ticket.length === 0)',
    foundBy: cutoffs
  },
  {
    name: 'gateway-counts-no-quota',
    breaks: 'a client past its quota fills the links between servers',
    file: 'store/engine/driver/forwarding/gateway.ts',
    find: 'if (!this.#isWithinQuota(client, envelope)) return\n',
    replace: '\n',
    foundBy: quotas
  },
  {
    name: 'list-forgets-open-writes',
    breaks: 'puts that arrive together overfill a list',
    file: 'dynamo/protocol/feed/list-sizes.ts',
    find: 'tally.itemsWithValue + coming.size >= itemsMax',
    replace: 'tally.itemsWithValue >= itemsMax',
    foundBy: quotas
  }
]
