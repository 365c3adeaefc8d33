/** A page that goes on from the rows in its HTML. */
import { takeRendered, type RenderedEntries } from '../../../src/entry/rendered.ts'
import { start } from './dynamesh-app.ts'
import type { Item } from './workload.ts'

void start({ initial: takeRendered() as RenderedEntries<Item> })
