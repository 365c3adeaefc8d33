/** `dynamesh start --model`: the server checks each write of a client by the app's model. */
import { EntryLocks } from '../../app/erasure/entry-locks.ts'
import { markDroppedFiles } from '../../app/erasure/file-marks.ts'
import { captureForBackEnds } from '../../app/jobs/hooked.ts'
import { enforceRules } from '../../app/validation/enforce.ts'
import type { Peer } from '../../store/api/peer.ts'
import { namesUnder } from '../../store/peer/operations/stored-names.ts'
import { printable } from '../../store/support/escape.ts'
import { serversModelIn } from '../data/model/load-model.ts'
import { reason } from '../shell/terminal/named-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

/**
 * Loads the model, and returns a function that installs it on the peer. Call this before the peer
 * joins: if the start failed afterwards, the cluster would still list the peer as a member.
 */
export async function enforcing(terminal: Terminal, file: string): Promise<(peer: Peer) => void> {
  const rules = await serversModelIn(terminal, file)
  const onError = (error: unknown): void =>
    terminal.note(
      `warning: checking a write or counting space by ${file} has failed: ${printable(reason(error))}`
    )
  return peer => {
    const { counts } = enforceRules(namesUnder, peer, rules, onError)
    EntryLocks.of(peer)
    // The app's hooks run in its back ends. This server only records the changes of the collections
    // that have a hook, for the back ends to process. It records the entries' history too, whose
    // size is added to `counts`, the byte counters of the quotas.
    if (rules.model !== undefined) captureForBackEnds(peer, rules.model, counts)
    markDroppedFiles(peer, rules.model?.collections)
  }
}
