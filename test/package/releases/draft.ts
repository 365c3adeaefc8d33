/** The files of a new release. They are gathered apart, so that a failure leaves no half behind. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import type { Peer } from '../../../src/entry/nodejs.ts'

export class Draft {
  /** Where the peers have the folders that {@link pack} takes. */
  readonly scratch: string
  readonly #folder: string

  constructor(scratch: string) {
    this.scratch = scratch
    this.#folder = join(scratch, 'release')
    mkdirSync(this.#folder)
  }

  save(file: string, content: Buffer | object): void {
    const bytes = Buffer.isBuffer(content)
      ? content
      : Buffer.from(`${JSON.stringify(content, undefined, 1)}\n`)
    writeFileSync(
      join(this.#folder, file),
      file.endsWith('.gz') ? gzipSync(bytes, { level: 9 }) : bytes
    )
  }

  /** Answers how many copies the peer says it has exported. */
  async saveBackup(file: string, peer: Peer): Promise<number> {
    let copies = 0
    peer.addEventListener('backup:progress', ({ detail }) => (copies = detail.copiesDone))
    const chunks: Uint8Array[] = []
    for await (const chunk of peer.export()) chunks.push(chunk)
    this.save(file, Buffer.concat(chunks))
    return copies
  }

  pack(archive: string, folders: readonly string[]): void {
    // LevelDB's diary holds no data, and may name paths of the machine that wrote it.
    const flags = ['--numeric-owner', '--exclude=LOG', '--exclude=LOG.old']
    execFileSync('tar', [
      ...flags,
      '-czf',
      join(this.#folder, archive),
      '-C',
      this.scratch,
      ...folders
    ])
  }

  copyTo(target: string): void {
    cpSync(this.#folder, target, { recursive: true })
  }
}
