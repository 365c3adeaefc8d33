/**
 * Executes the compensating writes that `dynamesh undo` has planned (`plan.ts`), in this order:
 *
 * 1. The files, and the *logs* of shared Yjs documents, which are the lists of their edits.
 * 2. The puts of entries. What they refer to is back by then, so none has a dangling reference.
 * 3. The deletes of entries.
 * 4. The members of a deleted team. They come last, so that they find all of the team's data.
 */
import type { Durable, KeyWrite } from '../../../platforms/nodejs/control/many-keys.ts'
import type { GetOptions } from '../../../store/api/requests.ts'
import type { Access } from '../../access/access.ts'
import { partlyDone } from '../../shell/outcome/partly-done.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import type { LostFiles } from './lost-files.ts'
import type { Plan } from './plan.ts'

const writesPerBatch = 512

export async function applyPlan(
  { changes, logWrites, team }: Plan,
  files: LostFiles,
  access: Access,
  options: GetOptions,
  terminal: Terminal
): Promise<Durable> {
  // The writes are made in rounds, one after the other. A key that had concurrent values in the
  // backup may need a put for each. Its first put goes into the first round of puts, its second
  // into the second, and so on, so that no round has the same key twice.
  const puts: KeyWrite[][] = []
  const deletes: KeyWrite[] = []
  for (const { writes } of changes)
    for (const [round, write] of writes.entries()) {
      if (write.value === undefined) deletes.push(write)
      else (puts[round] ??= []).push(write)
    }
  const rounds = [logWrites, ...puts, deletes, ...(team?.rounds ?? [])]
  const total = rounds.reduce((sum, { length }) => sum + length, 0)
  let done = 0
  let durable = true
  try {
    await files.bringBack(terminal)
    for (const round of rounds)
      for (let from = 0; from < round.length; from += writesPerBatch) {
        const batch = round.slice(from, from + writesPerBatch)
        terminal.redraw(`writing: ${done} of ${total}`)
        done += batch.length
        const result = await access.putMany(batch, options)
        durable &&= result.durable
      }
  } catch (error) {
    throw done > 0 ? partlyDone(error, 'undo') : error
  } finally {
    terminal.redraw('')
  }
  return { durable }
}
