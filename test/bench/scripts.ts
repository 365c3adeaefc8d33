/**
 * `npm run bench -- scripts [--only dynamesh,firestore,zero,pouchdb]`: the script that a page has
 * loaded when its client runs, beside those of other clients that keep data offline. Vite bundles
 * each in the same way. The rivals are installed into temporary folders.
 */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { brotliCompressSync } from 'node:zlib'
import { bundleSize, sizedApp } from '../setup/bundle-size.ts'
import { printTable } from '../setup/table.ts'
import { installRival } from './rivals/install.ts'
import { installPouchDb } from './rivals/pouchdb.ts'

const pageWith = (dependencies: Readonly<Record<string, string>>, text: string): string =>
  join(installRival(dependencies, { 'page.mjs': text }), 'page.mjs')

/** Each gives a file that exports what an app needs to log in, watch a list and edit it offline. */
const clients: Readonly<Record<string, () => string>> = {
  dynamesh: () => sizedApp,
  firestore: () =>
    pageWith(
      { firebase: '13.5.1' },
      `export { initializeApp } from 'firebase/app'
      export { getAuth, onAuthStateChanged, signInWithEmailAndPassword } from 'firebase/auth'
      export {
        collection, deleteDoc, doc, initializeFirestore, limit, onSnapshot, persistentLocalCache,
        persistentMultipleTabManager, query, setDoc, updateDoc, writeBatch
      } from 'firebase/firestore'`
    ),
  zero: () =>
    pageWith(
      { '@rocicorp/zero': '1.11.3' },
      "export { boolean, createSchema, number, string, table, Zero } from '@rocicorp/zero'"
    ),
  pouchdb: () => join(installPouchDb(), 'page.mjs')
}

const { values } = parseArgs({
  options: { only: { type: 'string', default: Object.keys(clients).join() } }
})
const rows: string[][] = []
for (const name of values.only.split(',')) {
  const file = clients[name]?.()
  if (file === undefined) throw new Error(`There is no client ${name}.`)
  const gzipped = await bundleSize(file, 'with dependencies')
  const brotli = await bundleSize(file, 'with dependencies', brotliCompressSync)
  rows.push([name, ...[gzipped, brotli].map(({ client }) => (client / 1000).toFixed(0))])
}
printTable(['client', 'kB with gzip', 'kB with Brotli'], rows)
