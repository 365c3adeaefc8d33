/** PouchDB for a page, and express-pouchdb on LevelDB as its server. */
import { installRival } from './install.ts'

export function installPouchDb(): string {
  const dependencies = {
    'pouchdb-browser': '9.0.0',
    // The build for browsers imports it, and does not name it.
    events: '3.3.0',
    'pouchdb-node': '9.0.0',
    'express-pouchdb': '4.2.0',
    express: '4.21.2'
  }
  return installRival(dependencies, {
    'page.mjs': "export { default as PouchDB } from 'pouchdb-browser'",
    'server.mjs': `
      export { default as PouchDB } from 'pouchdb-node'
      export { default as express } from 'express'
      export { default as routesOf } from 'express-pouchdb'`
  })
}
