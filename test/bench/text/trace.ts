/**
 * Turns a file of the editing traces into the Yjs updates that its writers' editors would have
 * made.
 */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { applyUpdate, decodeStateVector, Doc, encodeStateVector } from 'yjs'

interface TraceFile {
  readonly endContent: string
  readonly txns: readonly {
    readonly patches: readonly (readonly [position: number, deleted: number, inserted: string])[]
    /** Only in a concurrent trace. In the others, each transaction follows the one before. */
    readonly agent?: number
    readonly parents?: readonly number[]
  }[]
}

export interface Edit {
  readonly writer: number
  /** The state vector of the writer before the edit. */
  readonly seen: ReadonlyMap<number, number>
  readonly update: Uint8Array
}

export interface Trace {
  readonly edits: readonly Edit[]
  readonly finalText: string
}

export function readTrace(file: string): Trace {
  const { txns, endContent } = JSON.parse(gunzipSync(readFileSync(file)).toString()) as TraceFile
  const writers = new Map<number, { readonly doc: Doc; readonly has: Set<number> }>()
  const edits: Edit[] = []
  const parentsOf = (index: number): readonly number[] =>
    txns[index]?.parents ?? (index === 0 ? [] : [index - 1])
  for (const [index, { agent = 0, patches }] of txns.entries()) {
    // Real client ids take five bytes too.
    const writer = writers.get(agent) ?? {
      doc: Object.assign(new Doc(), { clientID: 2 ** 31 + agent }),
      has: new Set()
    }
    const { doc, has } = writer
    writers.set(agent, writer)
    // A set's loop also visits what is added during it.
    const missing = new Set(parentsOf(index).filter(parent => !has.has(parent)))
    for (const each of missing)
      for (const parent of parentsOf(each)) if (!has.has(parent)) missing.add(parent)
    for (const each of [...missing].sort((a, b) => a - b)) {
      applyUpdate(doc, (edits[each] as Edit).update)
      has.add(each)
    }
    const edit = {
      writer: agent,
      seen: decodeStateVector(encodeStateVector(doc)),
      update: Uint8Array.of(0, 0) as Uint8Array
    }
    const keep = (update: Uint8Array): void => void (edit.update = update)
    doc.on('update', keep)
    doc.transact(() => {
      for (const [position, deleted, inserted] of patches) {
        doc.getText().delete(position, deleted)
        doc.getText().insert(position, inserted)
      }
    })
    doc.off('update', keep)
    has.add(index)
    edits.push(edit)
  }
  return { edits, finalText: endContent }
}
