/** `npm run tables`: writes the tables of options, events and errors into the page that has them, and the messages into `wire.proto`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { optionsPage, withTables } from './option-tables.ts'
import { projectFolder, readText } from '../setup/project.ts'
import { protoFile, withMessages } from './wire-proto.ts'

writeFileSync(join(projectFolder, optionsPage), withTables(readText(optionsPage)))
writeFileSync(join(projectFolder, protoFile), withMessages(readText(protoFile)))
