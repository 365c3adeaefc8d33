/**
 * `dynamesh/actions`: a page asks for a change, also offline, and a back end decides and makes it.
 *
 * @packageDocumentation
 */
export { actionGrants, actionsOf, serveActions } from '../app/actions/calls.ts'
export { defineAction, refuse } from '../app/actions/definition.ts'
export { operateActions, type OperatedPeer } from '../app/actions/operator.ts'
export type {
  ActionDefinition,
  ActionDefinitions,
  Applying,
  Deciding,
  Refusal
} from '../app/actions/definition.ts'
export type {
  ActionAnswer,
  ActionFailure,
  Actions,
  ActionServer,
  ActionsOperator,
  ActionsState,
  RefusalCode,
  RefusedAction,
  SendOptions,
  SentAction,
  ServeOptions,
  StuckAction
} from '../app/actions/types.ts'
