import { link, readdir, readFile, stat, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { atomicWrite } from '../../../src/adapters/filesystem/atomic-write.ts'
import { temporaryFolder } from '../../setup/peers.ts'

test('concurrent writes leave one whole, private file', async () => {
  const folder = await temporaryFolder()
  const file = join(folder, 'file')
  const texts = ['a'.repeat(2_000_000), 'b'.repeat(50_000), 'c']
  await Promise.all(texts.map(text => atomicWrite(file, text)))
  expect(texts.includes(await readFile(file, 'utf8'))).toBe(true)
  expect((await stat(file)).mode & 0o077).toBe(0)
  expect(await readdir(folder)).toEqual(['file'])
})

async function* brokenStream(): AsyncIterable<Uint8Array> {
  yield Buffer.from('half')
  throw new Error('broken')
}

test('a write that fails leaves the old file, and no draft', async () => {
  const folder = await temporaryFolder()
  const file = join(folder, 'file')
  await atomicWrite(file, 'old')
  await expect(atomicWrite(file, brokenStream())).rejects.toThrow('broken')
  await expect(atomicWrite(file, () => Promise.reject(new Error('no')))).rejects.toThrow('no')
  await expect(atomicWrite(file, 'new', { publish: link })).rejects.toThrow('EEXIST')
  expect(await readFile(file, 'utf8')).toBe('old')
  expect(await readdir(folder)).toEqual(['file'])
})

test('a symbolic link is replaced, and the file that it led to stays', async () => {
  const folder = await temporaryFolder()
  await atomicWrite(join(folder, 'monday'), 'old')
  await symlink('monday', join(folder, 'latest'))
  await atomicWrite(join(folder, 'latest'), 'new')
  expect(await readFile(join(folder, 'monday'), 'utf8')).toBe('old')
  expect(await readFile(join(folder, 'latest'), 'utf8')).toBe('new')
})
