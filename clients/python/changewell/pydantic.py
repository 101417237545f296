"""Reads a collection into pydantic-settings. Only this module needs that package."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from contextvars import ContextVar
from functools import lru_cache
from types import UnionType
from typing import Any, TypeVar, Union, get_args, get_origin

from pydantic import AliasChoices, AliasPath, BaseModel, ValidationError
from pydantic.fields import FieldInfo
from pydantic_settings import BaseSettings, EnvSettingsSource, PydanticBaseSettingsSource

from ._error import ChangewellError, log
from ._snapshot import Snapshot

__all__ = ["ChangewellSettings", "ChangewellSource"]

_Settings = TypeVar("_Settings", bound="ChangewellSettings")
_source: ContextVar["ChangewellSource | None"] = ContextVar("changewell_source", default=None)
_has_read: ContextVar[bool] = ContextVar("changewell_has_read", default=False)
_NULL = object()  # For the base class, None is a missing variable.


class ChangewellSource(EnvSettingsSource):
    """Reads keys like environment variables, with `env_prefix` and `env_nested_delimiter`.

    The prefix is optional, and a dot also separates nested names. Opens sealed values. If an earlier source
    overrides a key, the replica rejects the writes of this key in its reports.
    """

    def __init__(self, settings_cls: type[BaseSettings], snapshot: Snapshot, collection: str) -> None:
        if collection not in snapshot.collections:
            raise ChangewellError("COLLECTION_NOT_FOUND", f"The collection {collection!r} does not exist")
        super().__init__(settings_cls)
        self._snapshot, self._collection = snapshot, collection
        self._delimiters = list(dict.fromkeys([".", self.env_nested_delimiter or "."]))
        self._prefix = self._fold(self.env_prefix)
        self._names = {self._fold(name): field for field, name in _names_of(settings_cls)}
        fields = settings_cls.model_fields
        self._parents = [name for name, field in self._names.items() if self._can_nest(fields[field])]
        self._exact_names = {name for _, name in _names_of(settings_cls)}
        self._fields: dict[str, str] = {}  # The field of each key that has one.
        self._data: dict[str, Any] = {}
        for key in sorted(snapshot.collection(collection), key=self._rank_of):
            if (field := self._field_at(self._name_of(key))) is not None:
                self._fields[key], self._data[key] = field, snapshot.unseal(collection, key)
            elif self._looks_like_setting(key):
                _warn_of_unused(f"{collection}/{key}", settings_cls)

    def __call__(self) -> dict[str, Any]:
        _has_read.set(True)
        values = self._values_of(self._data)
        # The name of a member could be part of a secret.
        if not any(self._snapshot.collection(self._collection)[key].is_sealed for key in self._data):
            for path in _unknown_members(self.settings_cls, values):
                _warn_of_unused(f"{self._collection}/{path}", self.settings_cls)
        in_effect = _merged(values, self.current_state)
        fields = list(self._fields.values())
        overridden = {self._names.get(self._fold(name)) for name in self.current_state}
        for key, field in self._fields.items():
            if field in overridden or fields.count(field) > 1:
                self._check_effect(key, values, in_effect)
        return values

    def _check_effect(self, key: str, values: dict[str, Any], in_effect: dict[str, Any]) -> None:
        own = self._values_of({key: self._data[key]})
        if not _is_part(own, in_effect):
            is_outside = _is_part(own, values)
            cause = "an environment variable, an env file or a secret file" if is_outside else "another key"
            revision = self._snapshot.collection(self._collection)[key].revision
            reason = f"{self._collection}/{key} has no effect, because {cause} overrides it"
            self._snapshot._hidden.note((self._collection, key, revision), reason)

    def _values_of(self, data: Mapping[str, Any]) -> dict[str, Any]:
        """Return the input for the model. Later keys win."""
        variables: dict[str, Any] = {}
        for key, value in data.items():
            if value != "" or not self.env_ignore_empty:
                name, is_null = self._name_of(key), value is None or value == self.env_parse_none_str
                # The base class looks for an alias without the prefix.
                variables[self._prefix + name] = variables[name] = _NULL if is_null else value
        self.env_vars = variables
        values: dict[str, Any] = {}
        for delimiter in self._delimiters:
            self.env_nested_delimiter = delimiter
            values = _merged(values, super().__call__())
        return dict(_with_nulls(values))

    def decode_complex_value(self, field_name: str, field: FieldInfo, value: Any) -> Any:
        """Only the text of an env file needs parsing. A validator of the field may accept other text."""
        kind = getattr(field, "annotation", None)  # A nested name can have no field.
        accepts_text = get_origin(kind) in (Union, UnionType) and str in get_args(kind)
        if isinstance(value, str) and not accepts_text:
            with suppress(ValueError):
                return super().decode_complex_value(field_name, field, value)
        return value

    def _can_nest(self, field: FieldInfo) -> bool:
        has_path = isinstance(field.validation_alias, AliasChoices | AliasPath)
        return has_path or self.field_is_complex(field) or bool(get_args(field.annotation))

    def _fold(self, name: str) -> str:
        return name if self.case_sensitive else name.lower()

    def _rank_of(self, key: str) -> tuple[bool, bool, str]:
        return self._fold(key).startswith(self._prefix), key in self._exact_names, key

    def _name_of(self, key: str) -> str:
        """Return the key without the prefix if it then has a field."""
        name = self._fold(key)
        bare = name.removeprefix(self._prefix)
        return bare if name not in self._names and self._field_at(bare) else name

    def _field_at(self, name: str) -> str | None:
        starts = (
            start for start in self._parents for each in self._delimiters if name.startswith(start + each)
        )
        return self._names.get(name) or self._names.get(next(starts, ""))

    def _looks_like_setting(self, key: str) -> bool:
        name = self._fold(key)
        has_prefix = self._prefix != "" and name.startswith(self._prefix)
        return has_prefix or name.partition("__")[0] in self._parents

    def __repr__(self) -> str:
        return "ChangewellSource()"


class ChangewellSettings(BaseSettings):
    """Settings that can be read from a snapshot. All standard sources override its values."""

    @classmethod
    def from_snapshot(cls: type[_Settings], snapshot: Snapshot, collection: str) -> _Settings:
        """Raise ValueError for invalid values. Its message quotes no input, so `validate` can report it."""
        token, read_token = _source.set(ChangewellSource(cls, snapshot, collection)), _has_read.set(False)
        try:
            settings = cls()
            if not _has_read.get():
                raise TypeError(
                    f"{cls.__name__}.settings_customise_sources must include the result of super()."
                )
            return settings
        except ValidationError as error:
            faults = error.errors()
        finally:
            _source.reset(token)
            _has_read.reset(read_token)
        has_secret = any(value.is_sealed for value in snapshot.collection(collection).values())
        reasons = []
        for fault in faults:
            # The message of a custom validator, or the name of a member, could be part of a secret.
            path, reason = (fault["loc"][:1], fault["type"]) if has_secret else (fault["loc"], fault["msg"])
            reasons.append(f"{'/'.join([collection, *map(str, path)])}: {reason}")
        raise ValueError("; ".join(reasons))

    @classmethod
    def settings_customise_sources(
        cls,
        settings_cls: type[BaseSettings],
        init_settings: PydanticBaseSettingsSource,
        env_settings: PydanticBaseSettingsSource,
        dotenv_settings: PydanticBaseSettingsSource,
        file_secret_settings: PydanticBaseSettingsSource,
    ) -> tuple[PydanticBaseSettingsSource, ...]:
        standard = (init_settings, env_settings, dotenv_settings, file_secret_settings)
        source = _source.get()
        return (*standard, source) if source is not None and source.settings_cls is cls else standard


def _names_of(settings_cls: type[BaseModel]) -> Iterator[tuple[str, str]]:
    """Yield each field with each name that sets it."""
    config = settings_cls.model_config
    for name, field in settings_cls.model_fields.items():
        alias = field.validation_alias or name
        for choice in alias.choices if isinstance(alias, AliasChoices) else [alias]:
            yield name, str(choice.path[0]) if isinstance(choice, AliasPath) else choice
        if config.get("populate_by_name") or config.get("validate_by_name"):
            yield name, name


def _unknown_members(model: Any, values: Any) -> Iterator[str]:
    """Yield the paths that nested models ignore."""
    if (
        isinstance(values, dict)
        and hasattr(model, "model_fields")
        and model.model_config.get("extra") != "allow"
    ):
        fields = {name: model.model_fields[field] for field, name in _names_of(model)}
        for name, value in values.items():
            if name not in fields:
                yield name
            elif not isinstance(fields[name].validation_alias, AliasChoices | AliasPath):
                yield from (f"{name}.{path}" for path in _unknown_members(fields[name].annotation, value))


def _merged(low: Any, high: Any) -> Any:
    if not (isinstance(low, dict) and isinstance(high, dict)):
        return high
    return low | {name: _merged(low.get(name), value) for name, value in high.items()}


def _with_nulls(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _with_nulls(member) for name, member in value.items()}
    return None if value is _NULL else value


def _is_part(part: Any, whole: Any) -> bool:
    if isinstance(part, dict) and isinstance(whole, dict):
        return all(name in whole and _is_part(value, whole[name]) for name, value in part.items())
    # An environment variable has the text "true" for the value True.
    is_mixed = isinstance(part, str) != isinstance(whole, str)
    return str(part).lower() == str(whole).lower() if is_mixed else bool(part == whole)


@lru_cache(maxsize=1000)
def _warn_of_unused(key: str, settings_cls: type[BaseSettings]) -> None:
    """Warn once. A key for the next release of the program must not stop this one."""
    log.warning("%s matches no field of %s, and has no effect", key, settings_cls.__name__)
