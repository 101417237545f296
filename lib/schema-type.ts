// The build replaces this file with a bundle, because loading the 370 modules of TypeBox would delay each start.
export { Type } from 'typebox'
