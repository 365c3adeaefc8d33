/**
 * The atomic file write: write a draft, flush it, rename it, and flush the folder. A crash or a
 * power cut leaves the old file or the whole new one, and perhaps the draft.
 */
import { randomUUID } from 'node:crypto'
import { open, rename, rm, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { syncFile, syncFolder } from './make-folder.ts'

/** A text, a stream, or a function that writes to the open draft. */
type Content = string | AsyncIterable<Uint8Array> | ((draft: FileHandle) => Promise<void>)

interface AtomicWriteOptions {
  /** An unused path on the target's file system. By default, a `.partial` file beside the target. */
  readonly draft?: string
  /** By default, only the owner may read the file. */
  readonly mode?: number
  /** Gives the draft its final name. The default, `rename`, replaces a file or a symbolic link. */
  readonly publish?: (draft: string, target: string) => Promise<void>
}

/** The small parts of a stream share a system call, up to this size. */
const bufferBytes = 1024 * 1024

/** @throws the error of `content`, or that of the file system with its code */
export async function atomicWrite(
  target: string,
  content: Content,
  {
    draft = `${target}.${randomUUID()}.partial`,
    mode = 0o600,
    publish = rename
  }: AtomicWriteOptions = {}
): Promise<void> {
  try {
    // The draft is opened here, and not by a write stream, which opens its file in the background.
    // If `content` failed at once, such a stream might create the draft after the cleanup below,
    // and the draft would stay on the disk.
    await writeAndClose(await open(draft, 'wx', mode), content)
    await publish(draft, target)
    await syncFolder(dirname(target))
  } finally {
    // A failed cleanup must not hide the outcome of the write.
    await rm(draft, { force: true }).catch(() => undefined)
  }
}

async function writeAndClose(draft: FileHandle, content: Content): Promise<void> {
  if (typeof content === 'object')
    return pipeline(content, draft.createWriteStream({ flush: true, highWaterMark: bufferBytes }))
  try {
    await (typeof content === 'string' ? draft.writeFile(content) : content(draft))
    await syncFile(draft)
  } finally {
    await draft.close()
  }
}
