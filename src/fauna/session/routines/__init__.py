"""Running bodies: of procedures, functions, triggers and events.

For      a body that the catalog keeps as text is compiled once (`sql.routines`), linked once for each session, and run:

             code = compile_body(parse_body(text, flags), Place("TRIGGER", name), rows={"new": Row("NEW"), "old": Row("OLD")})
             linked = session.bodies.of(trigger, lambda: Linked(code, Surroundings(schema, settings, definer, collation), name))

         In the middle of a statement (functions, triggers) `run_within(session, Frame(linked, given), …)` runs it to its
         end; `given` are its first variables, (type, value) each, in the order of `Code.names`, and the frame has what
         became of them.  A variable with fields has a slot for each field that the body names, and for no other:
         `code.rows["new"].fields` says which, by lower-case name; SET NEW.x writes to its slot, unless `Row.refusal` is given.
         By itself (procedures, events) `Running(session, frame).run()` runs up to the next result that has rows, and
         answers None when it is over; what it raises, MustWait among it, is as of any statement: call it again to go on.

Invariants
- The session is in the body's `Surroundings` (database, settings, definer) only while it runs, not between two results.
- No statement runs twice: a wait in a procedure goes on at the statement that waits.  In the middle of a statement a wait undoes
  all of that, as it does without any function.

Reading order: frame → linked → values → running; conditions and signals beside it.
"""
