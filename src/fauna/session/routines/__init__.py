"""Execution of the bodies of procedures, functions, triggers and events.

For      a body that the catalog stores as text is compiled once (`sql.routines`), linked once for each session, and run:

             code = compile_body(parse_body(text, flags), Place("TRIGGER", name), rows={"new": Row("NEW"), "old": Row("OLD")})
             linked = session.bodies.of(trigger, lambda: Linked(code, Surroundings(schema, settings, definer, collation),
             name))

Inside a statement (functions, triggers), `run_within(session, Frame(linked, given), …)` runs the body to its end.  `given`
holds the initial variables as (type, value), in the order of `Code.names`, and the frame holds their final values.  A row
variable has slots only for the fields that the body names, listed by lower-case name in `code.rows["new"].fields`.  SET NEW.x
writes to its slot unless `Row.refusal` is set.

At top level (procedures, events), `Running(session, frame).run()` runs up to the next result set and returns None at the end.
It raises the same exceptions as any statement, including MustWait; call it again to continue.

Invariants
- The session has the body's `Surroundings` (database, settings, definer) only while the body runs, not between two results.
- No statement runs twice: a procedure resumes at the statement that waited.  Inside a statement, a wait undoes that whole
  statement, as it does without functions.  So does a move: a trigger without loops or calls may run on the event loop.

Reading order: frame → linked → values → interpreter; then conditions and signals.
"""
