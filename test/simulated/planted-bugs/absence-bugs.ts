/** Planted bugs of graves, of a peer's return from a long absence, and of a rebuilt cluster. */
import type { PlantedBug } from './planted-bug.ts'

const graves = 'simulated/dynamo/absence/graves.test.ts'
const longAbsence = 'simulated/dynamo/absence/long-absence.test.ts'
const rebuilt = 'simulated/dynamo/membership/rebuilt-cluster.test.ts'

export const absenceBugs: readonly PlantedBug[] = [
  {
    name: 'graves-not-consulted',
    breaks: 'owners take a deleted value from the hint of a peer that returns',
    file: 'dynamo/protocol/replica/buried-writes.ts',
    find: 'rest === record || rest.siblings.length > 0 ? rest : graves.reduce(mergeRecords, rest)',
    replace: 'rest === record ? rest : record',
    foundBy: graves
  },
  {
    name: 'grave-buries-the-whole-copy',
    breaks: 'an offline write is dropped together with the deleted value beside it',
    file: 'dynamo/protocol/replica/buried-writes.ts',
    find: 'record.siblings.filter(sibling => !isBuried(sibling, graves))',
    replace: '[]',
    foundBy: graves
  },
  {
    name: 'buried-retry-written-again',
    breaks: 'a retry of a write that was deleted and reaped brings it back',
    file: 'dynamo/protocol/replica/buried-writes.ts',
    find: '(writeOf(tombstone, request) ?? afterSeries(tombstone, series)) !== undefined',
    replace: "request === '' && afterSeries(tombstone, series) !== undefined",
    foundBy: graves
  },
  {
    name: 'graves-not-counted-at-start',
    breaks: 'a peer that has restarted does not find its graves',
    file: 'dynamo/protocol/replica/graves.ts',
    find: 'for (const row of rows ?? []) this.#count(row, 1)',
    replace: '',
    foundBy: graves
  },
  {
    name: 'forgotten-graves-fetched-again',
    breaks: 'a peer at its bound takes back the graves that it has forgotten',
    file: 'dynamo/protocol/replica/graves.ts',
    find: 'dugMs >= this.#times.forgottenMs',
    replace: 'dugMs >= 0',
    foundBy: graves
  },
  {
    name: 'up-without-graves',
    breaks: 'a joining peer is up before it has the graves of its partitions',
    file: 'dynamo/protocol/handoff/completion.ts',
    find: "if (graveExchange.offerTo(peer) === 'pending') continue",
    replace: 'void graveExchange',
    foundBy: graves
  },
  {
    name: 'returns-without-graves',
    breaks: 'a peer that returns serves its copies before the deleted ones are gone',
    file: 'dynamo/protocol/absence/rejoin.ts',
    find: 'yield* graveExchange.catchUp()',
    replace: 'void graveExchange',
    foundBy: longAbsence
  },
  {
    name: 'forgotten-graves-trusted',
    breaks: 'a peer that returns relies on graves that were forgotten',
    file: 'dynamo/protocol/replica/graves.ts',
    find: 'Math.max(this.#times.beganMs, this.#times.forgottenMs)',
    replace: 'this.#times.beganMs',
    foundBy: longAbsence
  },
  {
    name: 'dead-servers-kept',
    breaks: 'a device brings the servers of a lost cluster into the new one',
    file: 'dynamo/protocol/membership/recognition.ts',
    find: '      this.#forgetMembers()',
    replace: '      if (servers.length < 0) this.#forgetMembers()',
    foundBy: rebuilt
  },
  {
    name: 'servers-forgotten-for-a-newcomer',
    breaks: 'a device takes a new server of its own cluster for a rebuilt cluster',
    file: 'dynamo/protocol/membership/recognition.ts',
    find: '=\n      serving.length === 0 ||\n      servers.some(server => this.dependencies.membership.view.get(server) !== undefined)',
    replace: '= serving.length === 0 || servers.length === 0',
    foundBy: rebuilt
  },
  {
    name: 'dead-servers-from-a-device',
    breaks:
      'a device of the new cluster learns the lost servers again from one that has not met the new ones',
    file: 'dynamo/protocol/membership/recognition.ts',
    find: 'this.#mayMergeUnasked(from, message.records)',
    replace: 'this.#mayMergeUnasked(from, [])',
    foundBy: rebuilt
  },
  {
    name: 'revocations-not-restored',
    breaks: 'a rebuilt cluster lets revoked peers in',
    file: 'dynamo/protocol/access/operator.ts',
    find: 'this.#revocations.list.take(valid, written)',
    replace: 'this.#revocations.list.take(valid.slice(0, 0), written)',
    foundBy: rebuilt
  }
]
