// The build contains TypeBox, because loading its 370 modules would delay each start.
export { Type } from 'typebox'
