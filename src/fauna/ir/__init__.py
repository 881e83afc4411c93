"""The intermediate representation: typed statement trees, independent of any storage engine."""
