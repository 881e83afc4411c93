"""SQL semantics: name resolution and typing (`bind`), built-in functions, conversions, SHOW and information_schema."""
