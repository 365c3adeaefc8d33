import { showNotices } from '../../../../src/entry/groups-service-worker.ts'

const app = { urlOf: (id: string): string => `./?list=${id}` }

/** A test may replace `urlOf`. */
Object.assign(globalThis, { app })
showNotices({ urlOf: id => app.urlOf(id) })
