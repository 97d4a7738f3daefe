package ganeti

import "errors"

// ParseConfig reads Ganeti's config.data.
func ParseConfig([]byte) (Config, error) { return Config{}, errors.ErrUnsupported }
