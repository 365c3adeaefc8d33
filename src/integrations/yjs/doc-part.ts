/**
 * Makes the unsaved edits of a Yjs document count in the device's sync state, which an app shows as
 * "Saving" or as an error. The peer counts the writes in its outbox by itself. Any other holder of
 * unsent work registers with the peer as a *part* (`DevicePart`), and this class is the part of one
 * document.
 *
 * It reports only the edits that have not reached the outbox, and so are on no disk. There are such
 * edits for some milliseconds after a keystroke, and for as long as the `Saver`, which writes them
 * to the peer, fails.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { PartWork } from '../../store/api/parts.ts'
import { cell } from '../../store/support/live.ts'
import { noWork, reasonFor } from '../../store/api/part-reports.ts'
import type { DocumentProblem } from '../../app/runtime/work.ts'
import type { DocDependencies } from './dependencies.ts'
import type { Saver } from './saver.ts'

const saving: PartWork = { ...noWork, state: 'saving', unsent: 1 }

export class DocPart {
  readonly #dependencies: DocDependencies
  readonly #saver: Saver
  readonly #stop: () => void
  readonly #id: string
  readonly #work = cell(noWork)
  readonly #remove: () => void

  /** `stop` ends the sync of the document. */
  constructor(dependencies: DocDependencies, saver: Saver, stop: () => void) {
    this.#dependencies = dependencies
    this.#saver = saver
    this.#stop = stop
    this.#id = `document ${toHex(dependencies.key)} ${dependencies.doc.clientID}`
    this.#remove = dependencies.peer.addPart({
      kind: 'document',
      work: this.#work,
      sent: () => saver.flushed()
    })
    dependencies.signal.addEventListener('abort', () => this.changed())
  }

  changed(): void {
    const { failures, signal } = this.#dependencies
    const error = failures.of('saving')
    // A failure is published once for each error, so that subscribers are not told of it again.
    if (error === undefined) this.#work.set(this.#saver.hasUnsaved ? saving : noWork)
    else if (this.#work.snapshot().problems[0]?.error !== error) this.#work.set(this.#failed(error))
    // `signal` aborts when the document's sync ends, as when its editor is closed. The part is
    // removed only once it has nothing to report, so edits that could not be saved go on counting.
    if (signal.aborted && this.#work.snapshot() === noWork) this.#remove()
  }

  #failed(error: StoreError): PartWork {
    const problem: DocumentProblem = {
      id: this.#id,
      kind: 'document',
      key: this.#dependencies.key,
      reason: reasonFor('Some text was not saved.', error),
      error,
      retry: async (): Promise<void> => this.#saver.retry(),
      // Discarding ends the sync, because a `Doc` cannot take an edit back, and its later edits
      // would build on the lost ones.
      discard: async (): Promise<void> => {
        this.#stop()
        this.#remove()
      }
    }
    return { state: 'refused', unsent: 0, refused: 1, problems: [problem] }
  }
}
