/**
 * `npm run long -- full-disk`: the server's storage and the uploads share a small disk, on which
 * another program takes every free byte. It mounts a tmpfs and an ext4 image, so it needs root.
 */
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { newFolder } from '../../setup/folders.ts'
import { playDeleting } from './deleting.ts'
import { playFullServer } from './story.ts'

const run = (program: string, ...words: string[]): unknown => execFileSync(program, words)

const mounts = {
  tmpfs: (disk: string) => run('mount', '-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', disk),
  ext4: (disk: string) => {
    run('mkfs.ext4', '-q', '-m', '0', '-b', '4096', `${disk}.image`, '96M')
    run('mount', '-o', 'loop', `${disk}.image`, disk)
  }
}

function fill(disk: string): void {
  for (const bytes of [1024 * 1024, 4096, 1])
    try {
      for (;;) appendFileSync(join(disk, 'log'), Buffer.alloc(bytes, 1), { flush: true })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    }
}

for (const [kind, mount] of Object.entries(mounts)) {
  const folder = newFolder('full')
  const disk = join(folder, 'disk')
  mkdirSync(disk)
  try {
    mount(disk)
    await playFullServer({
      serverFolder: disk,
      devicesFolder: folder,
      fill: () => fill(disk),
      tell: step => console.log(`${kind}, ${statfsSync(disk).bavail * 4} KiB free: ${step}`)
    }).finally(() => run('umount', '--lazy', disk))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const ownDisk = newFolder('full')
try {
  run('mount', '-t', 'tmpfs', '-o', 'size=160m', 'tmpfs', ownDisk)
  await playDeleting(ownDisk).finally(() => run('umount', '--lazy', ownDisk))
} finally {
  rmSync(ownDisk, { recursive: true })
}
