/** A page that gets no rows with its HTML. */
import { start } from './dynamesh-app.ts'

void start({})
