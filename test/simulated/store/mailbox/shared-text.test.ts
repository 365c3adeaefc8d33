/** When a document is caught up, in a group with a mailbox. */
import { expect, test } from 'vitest'
import { Doc } from 'yjs'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { DocSync } from '../../../../src/integrations/yjs/doc-sync.ts'
import { realEnvironment } from '../../../../src/integrations/yjs/environment.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { add } from './calls.ts'

test('a returning member is caught up only with the news of the mailbox, unless it is away', async () => {
  const { group, cluster, relay, ada, ben } = mailboxGroup()
  for (const friend of [ada, ben, ada]) await group.visit([friend], add([friend]))
  /** Returns the text with which the document was caught up. */
  function write(friend: PeerId, line: string, stayMs: number): Promise<string> {
    const schedule = (delayMs: number, act: () => void) =>
      cluster.peer(friend).startTimer(delayMs, act)
    return group.visit(
      [friend],
      async peer => {
        const doc = new Doc()
        const note = new DocSync(peer, 'notes', doc, {}, { ...realEnvironment, schedule })
        await note.caughtUp()
        const found = doc.getText().toJSON()
        doc.getText().insert(found.length, line)
        await note.stop()
        return found
      },
      stayMs
    )
  }
  await write(ada, 'Agenda: ', 5000)
  relay.delayMs = 1000
  expect(await write(ben, 'bins', 200)).toBe('Agenda: ')
  relay.isAway = true
  expect(await write(ben, '.', 200)).toBe('Agenda: bins')
})
