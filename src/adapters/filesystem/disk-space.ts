/** How large the file system of a folder is, and how much of it is free. */
import { statfs } from 'node:fs/promises'

export interface DiskSpace {
  readonly freeBytes: number
  readonly sizeBytes: number
}

/** What `statfs` answers. Older versions of Node.js do not give `frsize`. */
interface Blocks {
  readonly bavail: number
  readonly blocks: number
  readonly bsize: number
  readonly frsize?: number
}

export async function diskSpace(folder: string): Promise<DiskSpace> {
  return spaceOf(await statfs(folder))
}

/**
 * Blocks are counted in `frsize`. `bsize` is the best size for a transfer, which is 256 times as
 * much on virtiofs.
 */
export function spaceOf({ bavail, blocks, bsize, frsize = 0 }: Blocks): DiskSpace {
  const blockBytes = frsize > 0 ? frsize : bsize
  return { freeBytes: bavail * blockBytes, sizeBytes: blocks * blockBytes }
}
